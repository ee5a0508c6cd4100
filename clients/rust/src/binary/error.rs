// SPDX-License-Identifier: Apache-2.0
//! What can go wrong, and which kind a broker's error text stands for.
use std::fmt;

pub type Result<T> = std::result::Result<T, Error>;

/// What programs decide by. With the kinds up to `SequenceTooLow`, nothing was written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ErrorKind {
    /// A field or option is wrong.
    Invalid,
    /// No key, or an unknown or revoked one.
    Unauthenticated,
    /// The key may not do this.
    Forbidden,
    /// No such topic or partition.
    NotFound,
    /// A record or frame is over the broker's limit.
    TooLarge,
    /// Over the key's quota.
    Throttled,
    /// A record's sequence skips ahead.
    SequenceGap,
    /// A record's sequence is older than the last 128.
    SequenceTooLow,
    /// The broker starts, stops, or has no memory for requests.
    Unavailable,
    /// Its disk is full.
    NoSpace,
    /// Another error of the broker; the text says which.
    Broker,
    /// No connection: refused, unknown name, or too slow.
    Connect,
    /// The TLS handshake failed, such as for a certificate that is not trusted.
    Tls,
    /// What answers is no ES01 broker, or breaks the protocol.
    Protocol,
    /// No answer in time; a produce may have been written or not.
    Timeout,
    /// The connection or the leader was lost; a produce may have been written or not.
    Lost,
    /// `in_flight_max` requests are out: take an answer, then submit again.
    Full,
    /// The partition does not end where a conditional append expected, so nothing was written.
    /// [`Error::end_offset`] returns the real end.
    OffsetMismatch,
    /// A consumer no longer has the partition, or a worker the job. Go on with the next record.
    Revoked,
    /// The producer, consumer or worker was closed.
    Closed,
}

use ErrorKind::*;

/// Those whose phrase a broker's text may begin with.
const TOLD: [ErrorKind; 10] = [
    Invalid,
    Unauthenticated,
    Forbidden,
    NotFound,
    TooLarge,
    Throttled,
    SequenceGap,
    SequenceTooLow,
    Unavailable,
    NoSpace,
];
const ALSO_TOLD: [(&str, ErrorKind); 6] = [
    ("not held", Revoked),
    ("try again", Unavailable),
    ("not the leader", Unavailable),
    ("too few replicas", Unavailable),
    ("offset not available", Unavailable),
    ("outcome unknown", Lost),
];
const TEXT_BYTES_MAX: usize = 1024;

impl ErrorKind {
    /// Whether the same call may succeed later without a change to it.
    pub fn is_retriable(self) -> bool {
        matches!(
            self,
            Throttled | Unavailable | NoSpace | Connect | Timeout | Lost | Full | Revoked
        )
    }

    fn phrase(self) -> &'static str {
        match self {
            Invalid => "invalid request",
            Unauthenticated => "unauthenticated",
            Forbidden => "forbidden",
            NotFound => "not found",
            TooLarge => "too large",
            Throttled => "throttled",
            SequenceGap => "sequence gap",
            SequenceTooLow => "sequence too low",
            Unavailable => "unavailable",
            NoSpace => "disk full",
            Broker => "broker error",
            Connect => "no connection",
            Tls => "TLS failed",
            Protocol => "protocol error",
            Timeout => "timed out",
            Lost => "connection lost",
            Full => "pipeline full",
            OffsetMismatch => "offset mismatch",
            Revoked => "revoked",
            Closed => "closed",
        }
    }

    pub(super) fn with(self, text: impl fmt::Display) -> Error {
        Error { kind: self, text: text.to_string(), end_offset: None, is_uncertain: false }
    }
}

impl fmt::Display for ErrorKind {
    fn fmt(&self, out: &mut fmt::Formatter) -> fmt::Result {
        out.write_str(self.phrase())
    }
}

/// A kind, and a text for people: the broker's own where it answered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Error {
    kind: ErrorKind,
    text: String,
    end_offset: Option<u64>,
    /// The answer to an attempt at the request was lost.
    pub(super) is_uncertain: bool,
}

impl Error {
    pub fn kind(&self) -> ErrorKind {
        self.kind
    }

    /// Returns the offset at which the partition ends, if the kind is `OffsetMismatch`.
    pub fn end_offset(&self) -> Option<u64> {
        self.end_offset
    }

    pub(super) fn mismatch(partition: u32, expected_offset: u64, end_offset: u64) -> Self {
        let text = format!(
            "{OffsetMismatch}: partition {partition} ends at offset {end_offset}, \
             not at {expected_offset}"
        );
        Self { kind: OffsetMismatch, text, end_offset: Some(end_offset), is_uncertain: false }
    }

    /// Some partitions took their records of a produce, and others did not.
    pub(super) fn is_in_part(&self) -> bool {
        self.text.contains("some of the records were written")
    }

    /// The records of a failed produce may be stored all the same. ES01 says so in fixed phrases.
    pub(super) fn is_maybe_written(&self) -> bool {
        self.is_uncertain
            || self.kind == Lost
            || self.text.starts_with("internal error")
            || self.is_in_part()
            || self.text.contains("may be written when there is room")
    }

    pub(super) fn is_unknown_opcode(&self) -> bool {
        self.text.contains("unknown opcode")
    }

    /// Of `SequenceTooLow`: the partition has passed the sequence, and has not refused its record.
    pub(super) fn is_too_old(&self) -> bool {
        !self.text.contains("was not stored")
    }

    pub(super) fn in_doubt(&self) -> Self {
        Lost.with(format_args!("{self}; whether it was written is not known"))
    }

    /// Of an error frame's payload.
    pub(super) fn told(payload: &[u8]) -> Self {
        let text = String::from_utf8_lossy(&payload[..payload.len().min(TEXT_BYTES_MAX)]);
        let begins = |phrase: &str| {
            text.strip_prefix(phrase)
                .is_some_and(|rest| rest.is_empty() || rest.starts_with([':', ' ', ',']))
        };
        let other = ALSO_TOLD.iter().find(|row| begins(row.0)).map_or(Broker, |row| row.1);
        TOLD.into_iter().find(|kind| begins(kind.phrase())).unwrap_or(other).with(&text)
    }

    #[cold]
    pub(super) fn odd_answer(what: impl fmt::Display) -> Self {
        Protocol.with(format_args!("the broker's answer: {what}"))
    }
}

impl fmt::Display for Error {
    fn fmt(&self, out: &mut fmt::Formatter) -> fmt::Result {
        out.write_str(&self.text)
    }
}

impl std::error::Error for Error {}
