# SPDX-License-Identifier: Apache-2.0
"""The errors of requests, with one class for each thing that a caller can do about them."""
from typing import Any


class EskerError(Exception):
    """`code` is the broker's error code, or None if no broker has responded. If `maybe_written` is
    false, no attempt of the request has had an effect. `response` has the error's JSON."""
    is_retriable = False

    def __init__(self, message: str, code: str | None = None, maybe_written: bool = False) -> None:
        super().__init__(message)
        self.code, self.maybe_written, self.retry_after = code, maybe_written, 0.0
        self.response: dict[str, Any] = {}


class InvalidError(EskerError):
    """The request or its record is wrong, for example by the topic's schema."""


class UnauthenticatedError(EskerError):
    """The API key is missing, unknown or revoked."""


class ForbiddenError(EskerError):
    """The API key lacks a right."""


class NotFoundError(EskerError):
    """The topic, partition or job does not exist."""


class ConflictError(EskerError):
    """The request contradicts the state of a topic or a group."""


class TooLargeError(EskerError):
    """The record exceeds a limit of the broker, or a whole second of the key's quota."""


class UnavailableError(EskerError):
    """No broker could execute the request in time."""
    is_retriable = True


class ThrottledError(UnavailableError):
    """The API key has exceeded its quota."""


KINDS = {401: UnauthenticatedError, 403: ForbiddenError, 404: NotFoundError, 408: UnavailableError,
         409: ConflictError, 413: TooLargeError, 429: ThrottledError}
# The last event of a feed has only a code.
STATUSES = {"UNAUTHENTICATED": 401, "FORBIDDEN": 403, "NOT_FOUND": 404, "INVALID": 400}


def error_of(status: int, body: Any, where: str) -> EskerError:
    """`body` is the response's JSON. A proxy's response has none, and leaves the outcome open."""
    fields = body if isinstance(body, dict) else {}
    kind = KINDS.get(status, UnavailableError if status >= 500 else InvalidError)
    error = kind(f"{where}: {fields.get('error', f'status {status}')}", fields.get("code"),
                 fields.get("maybe_written", status >= 500))
    error.response = fields
    return error
