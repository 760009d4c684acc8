/** The pause that ends a query is twice the typist's time between keys, within these bounds. */
const minPauseMs = 250;
const maxPauseMs = 1500;
/** Someone who types without a pause gets results this often. */
const interimMs = 3000;

/** Decides when typing is worth a search, since each one counts against the tenant's rate limit. */
export class Typing {
  private timer?: number;
  private paceMs = 250;
  private lastKey = -Infinity;
  /** When the first key was pressed that no search has covered. */
  private waitingSince?: number;

  /** `interim` means that the user is still typing. */
  constructor(private readonly search: (interim: boolean) => void) {}

  keyPressed(): void {
    const now = performance.now();
    if (now - this.lastKey < maxPauseMs) this.paceMs += (now - this.lastKey - this.paceMs) / 3;
    this.lastKey = now;
    this.waitingSince ??= now;
    if (now - this.waitingSince >= interimMs) this.fire(true);
    clearTimeout(this.timer);
    this.timer = window.setTimeout(() => this.fire(false), Math.min(maxPauseMs, Math.max(minPauseMs, 2 * this.paceMs)));
  }

  cancel(): void {
    clearTimeout(this.timer);
    this.waitingSince = undefined;
  }

  private fire(interim: boolean): void {
    this.cancel();
    this.search(interim);
  }
}
