// SPDX-License-Identifier: Apache-2.0
// What a worker and a group member share: their tasks, and how they end.
import type { Client } from "./client.ts";
import { encodingOf, type ReadOptions } from "./records.ts";
import { pathOf, type Transport } from "./transport.ts";

/** The time that the last requests of a stop may take. */
export const FAREWELL_MS = 5000;

export interface ServiceOptions extends ReadOptions {
  /** The time that a stop gives the handlers; 20 s by default. */
  stopTimeoutMs?: number;
}

export abstract class Service {
  protected transport: Transport;
  protected group: string;
  protected topics: readonly string[];
  protected encoding: string;
  protected stopTimeoutMs: number;
  protected isStopping = false;
  #ended = new AbortController();
  protected stopping = new AbortController();
  #stopped = Promise.withResolvers<void>();
  #failures: unknown[] = [];
  #running: Promise<void> | undefined;

  constructor(client: Client, group: string, topics: string | readonly string[],
              handler: unknown, options: ServiceOptions) {
    this.topics = [topics].flat();
    if (!this.topics.length || typeof handler !== "function") {
      throw new TypeError("give at least one topic, and a function as the handler");
    }
    if (handler.constructor.name.includes("Generator")) {
      throw new TypeError("a handler that has `yield` would never run; remove the `*`");
    }
    this.transport = client._transport;
    this.group = group;
    this.encoding = encodingOf(options);
    this.stopTimeoutMs = options.stopTimeoutMs ?? 20_000;
  }

  /** Works through any outage, until `stop` is called. An error that no retry can cure, such as a
   * refused key, stops it too, and is thrown. */
  run(): Promise<void> {
    this.#running ??= this.#run();
    return this.#running;
  }

  /** Makes `run` finish the work in hand, and resolves when it has. A handler must not await it. */
  async stop(): Promise<void> {
    this.isStopping = true;
    this.stopping.abort();
    this.#stopped.resolve();
    await this.#running?.catch(() => {});
  }

  protected abstract work(): Promise<void>;
  protected abstract windDown(main: Promise<void>): Promise<void>;

  /** Aborts all requests that are left after a stop. */
  protected get signal(): AbortSignal {
    return this.#ended.signal;
  }

  protected path(action: string): string {
    return pathOf(["groups", this.group, action]);
  }

  protected fail(error: unknown): void {
    this.#failures.push(error);
    void this.stop();
  }

  /** The result never rejects. An error of the work stops the service instead. */
  protected spawn(work: Promise<void>): Promise<void> {
    return work.catch((error) => this.fail(error));
  }

  async #run(): Promise<void> {
    const main = this.spawn(this.work());
    await this.#stopped.promise;
    await this.windDown(main);
    this.#ended.abort();
    if (this.#failures.length) throw this.#failures[0];
  }
}
