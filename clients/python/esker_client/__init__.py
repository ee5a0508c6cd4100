# SPDX-License-Identifier: Apache-2.0
"""A client of Esker's HTTP API for asyncio. `esker_client.blocking` has the same classes for
programs without an event loop. See docs/guides/http-application.md."""
from .client import Client, JobState
from .consumer import Consumer
from .errors import (
    ConflictError,
    EskerError,
    ForbiddenError,
    InvalidError,
    NotFoundError,
    ThrottledError,
    TooLargeError,
    UnauthenticatedError,
    UnavailableError,
)
from .producer import Producer
from .records import Event, Message, Written
from .worker import Job, Worker

__all__ = ["Client", "ConflictError", "Consumer", "EskerError", "Event", "ForbiddenError",
           "InvalidError", "Job", "JobState", "Message", "NotFoundError", "Producer",
           "ThrottledError", "TooLargeError", "UnauthenticatedError", "UnavailableError", "Worker",
           "Written"]
