import { useSyncExternalStore } from "react";

/** An observable value outside React. Components subscribe with `useValue`. */
export class Value<T> {
  private readonly listeners = new Set<() => void>();

  constructor(private now: T) {}

  readonly get = (): T => this.now;

  readonly subscribe = (listener: () => void): (() => void) => {
    this.listeners.add(listener);
    return () => this.listeners.delete(listener);
  };

  set(next: T): void {
    this.now = next;
    for (const listener of this.listeners) {
      listener();
    }
  }
}

export function useValue<T>(value: Value<T>): T {
  return useSyncExternalStore(value.subscribe, value.get);
}
