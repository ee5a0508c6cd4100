// SPDX-License-Identifier: Apache-2.0
// A client of Esker's HTTP API for Node.js and browsers. See docs/guides/http-application.md.
export { Client, type ClientOptions, type FeedOptions, type JobState } from "./client.ts";
export { Consumer, type ConsumerOptions } from "./consumer.ts";
export {
  ConflictError, EskerError, ForbiddenError, InvalidError, NotFoundError, ThrottledError,
  TooLargeError, UnauthenticatedError, UnavailableError,
} from "./errors.ts";
export { Producer, type ProducerOptions, type RecordOptions } from "./producer.ts";
export type { FeedEvent, Message, Place, ReadOptions, Written } from "./records.ts";
export { type Job, Worker, type WorkerOptions } from "./worker.ts";
