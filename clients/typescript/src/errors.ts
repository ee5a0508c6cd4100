// SPDX-License-Identifier: Apache-2.0
// The errors of requests, with one class for each thing that a caller can do about them.

export class EskerError extends Error {
  /** The broker's error code, unless no broker has responded. */
  code: string | undefined;
  /** If false, no attempt of the request has had an effect. */
  maybeWritten: boolean;
  /** The error's JSON. */
  response: Refusal | null = null;
  retryAfterMs = 0;

  constructor(message: string, code?: string, maybeWritten = false, options?: ErrorOptions) {
    super(message, options);
    this.name = new.target.name;
    this.code = code;
    this.maybeWritten = maybeWritten;
  }

  get isRetriable(): boolean {
    return this instanceof UnavailableError;
  }
}

/** The request or its record is wrong, for example by the topic's schema. */
export class InvalidError extends EskerError {}
/** The API key is missing, unknown or revoked. */
export class UnauthenticatedError extends EskerError {}
/** The API key lacks a right. */
export class ForbiddenError extends EskerError {}
/** The topic, partition or job does not exist. */
export class NotFoundError extends EskerError {}
/** The request contradicts the state of a topic or a group. */
export class ConflictError extends EskerError {}
/** The record exceeds a limit of the broker, or a whole second of the key's quota. */
export class TooLargeError extends EskerError {}
/** No broker could execute the request in time. */
export class UnavailableError extends EskerError {}
/** The API key has exceeded its quota. */
export class ThrottledError extends UnavailableError {}

export interface Refusal {
  error?: string;
  code?: string;
  maybe_written?: boolean;
  acks?: Refusal[];
}

const KINDS: Record<number, typeof EskerError> = {
  401: UnauthenticatedError, 403: ForbiddenError, 404: NotFoundError, 408: UnavailableError,
  409: ConflictError, 413: TooLargeError, 429: ThrottledError,
};
/** The last event of a feed has only a code. */
export const STATUSES: Record<string, number> = {
  UNAUTHENTICATED: 401, FORBIDDEN: 403, NOT_FOUND: 404, INVALID: 400,
};

/** A proxy's response has no JSON, and leaves the outcome open. */
export function errorOf(status: number, body: Refusal | null, where: string): EskerError {
  const Kind = KINDS[status] ?? (status >= 500 ? UnavailableError : InvalidError);
  const message = `${where}: ${body?.error ?? `status ${status}`}`;
  const error = new Kind(message, body?.code, body?.maybe_written ?? status >= 500);
  return Object.assign(error, { response: body });
}

export function isAny(error: unknown, ...kinds: (typeof EskerError)[]): error is EskerError {
  return kinds.some((kind) => error instanceof kind);
}
