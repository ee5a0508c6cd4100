// SPDX-License-Identifier: Apache-2.0
// Waits that leave no timer behind, because a timer would keep Node.js from exiting.

/** What Node.js has and browsers lack. */
export const host = globalThis as {
  process?: { env?: Record<string, string | undefined> };
  setImmediate?: (run: () => void) => unknown;
};

export const TIMER_MS_MAX = 2 ** 31 - 1; // A longer timer fires at once.

/** Waits for the time, or until the signal is aborted. */
export function sleep(ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const end = () => {
      clearTimeout(timer);
      signal?.removeEventListener("abort", end);
      resolve();
    };
    const timer = setTimeout(end, signal?.aborted ? 0 : Math.min(ms, TIMER_MS_MAX));
    signal?.addEventListener("abort", end);
  });
}

/** Waits until the work has ended in any way, but at most for the time. Returns whether it has. */
export async function waitFor(work: Iterable<Promise<unknown>>, ms: number): Promise<boolean> {
  const ended = new AbortController();
  Promise.allSettled(work).then(() => ended.abort());
  await sleep(ms, ended.signal);
  return ended.signal.aborted;
}

/** Lets timers and responses run, and all promises that need no input or output. */
export function nextTurn(): Promise<void> {
  return new Promise((resolve) => (host.setImmediate ?? setTimeout)(resolve));
}

/** Tells the tasks that wait for `next` to look at the state again. */
export class Change {
  #next = Promise.withResolvers<void>();

  get next(): Promise<void> {
    return this.#next.promise;
  }

  announce(): void {
    this.#next.resolve();
    this.#next = Promise.withResolvers();
  }
}

/** Runs one piece of work at a time, in the order of the calls. */
export class Turns {
  #last: Promise<unknown> = Promise.resolve();

  take<R>(work: () => Promise<R>): Promise<R> {
    const result = this.#last.then(work);
    this.#last = result.catch(() => {});
    return result;
  }
}
