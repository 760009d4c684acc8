/** The pause that ends a query is twice the typist's time between keys, within these bounds. */
const minPauseMs = 500;
const maxPauseMs = 1500;
/** On a slow network, further keys wait until one of this many searches has returned. */
const maxInFlight = 3;

/**
 * Schedules the searches of a search box: a quick one for each key, and a full one when the user pauses.
 * The server counts up to twenty of the quick ones as part of one API call.
 */
export class Typing {
  private timer?: number;
  private paceMs = 250;
  private lastKey = -Infinity;
  private inFlight = 0;
  /** A key was pressed that no search has covered. */
  private waiting = false;

  /** `interim` means that the user is still typing. The promise must not be rejected. */
  constructor(private readonly search: (interim: boolean) => Promise<void>) {}

  keyPressed(): void {
    const now = performance.now();
    if (now - this.lastKey < maxPauseMs) this.paceMs += (now - this.lastKey - this.paceMs) / 3;
    this.lastKey = now;

    clearTimeout(this.timer);
    this.timer = window.setTimeout(() => this.finish(), Math.min(maxPauseMs, Math.max(minPauseMs, 2 * this.paceMs)));

    this.waiting = true;
    void this.searchInterim();
  }

  /** Starts the full search without waiting for the pause. */
  finish(): void {
    this.cancel();
    void this.search(false);
  }

  cancel(): void {
    clearTimeout(this.timer);
    this.waiting = false;
  }

  private async searchInterim(): Promise<void> {
    while (this.waiting && this.inFlight < maxInFlight) {
      this.waiting = false;
      this.inFlight++;
      await this.search(true);
      this.inFlight--;
    }
  }
}
