// SPDX-License-Identifier: Apache-2.0
//! Records on their way to a broker, and back from it.
use super::Result;
use super::numbering::PARTITIONS_MAX;
use super::wire::{self, Put, Reader, Shared, set_length};
use std::{fmt, time::Duration};

/// A record to produce: `Record::new("checkout").key("user-1")`.
#[derive(Clone, Copy, Debug, Default)]
pub struct Record<'a> {
    /// An empty key is a key.
    pub key: Option<&'a [u8]>,
    pub value: &'a [u8],
    /// Up to 1,024. Their order is kept, and names may repeat.
    pub headers: &'a [Header<'a>],
    /// `None`: by the key's hash, else in turn.
    pub partition: Option<u32>,
    /// Given when, and only when, the options have a `producer_id`.
    pub sequence: Option<u64>,
    /// The value, which must be empty, is null, as in a tombstone.
    pub is_null: bool,
    /// Since 1970. `None`: the broker's time.
    pub timestamp_ms: Option<i64>,
    /// A queue delivers the record only after this time.
    pub delay: Duration,
    /// 1 to 200 bytes. A repeat within the topic's `idempotency_window_ms` (10 minutes) is a
    /// duplicate, also from another process. With another key or value, the repeat fails.
    pub idempotency_key: Option<&'a str>,
}

impl<'a> Record<'a> {
    pub fn new(value: &'a (impl AsRef<[u8]> + ?Sized)) -> Self {
        Self { value: value.as_ref(), ..Self::default() }
    }

    /// A record with a null value.
    pub fn null() -> Self {
        Self { is_null: true, ..Self::default() }
    }

    pub fn timestamp_ms(self, timestamp_ms: i64) -> Self {
        Self { timestamp_ms: Some(timestamp_ms), ..self }
    }

    pub fn delay(self, delay: Duration) -> Self {
        Self { delay, ..self }
    }

    pub fn idempotency_key(self, key: &'a str) -> Self {
        Self { idempotency_key: Some(key), ..self }
    }

    pub fn key(self, key: &'a (impl AsRef<[u8]> + ?Sized)) -> Self {
        Self { key: Some(key.as_ref()), ..self }
    }

    pub fn headers(self, headers: &'a [Header<'a>]) -> Self {
        Self { headers, ..self }
    }

    pub fn partition(self, partition: u32) -> Self {
        Self { partition: Some(partition), ..self }
    }

    pub fn sequence(self, sequence: u64) -> Self {
        Self { sequence: Some(sequence), ..self }
    }

    /// The lowest opcode that can carry it.
    #[inline]
    pub(super) fn opcode(&self) -> u8 {
        let has_time = self.timestamp_ms.is_some() || !self.delay.is_zero();
        match (self.is_null || has_time || self.idempotency_key.is_some(), self.headers) {
            (true, _) => wire::WRITE,
            (false, []) => wire::PRODUCE,
            (false, _) => wire::APPEND,
        }
    }

    /// Finds what the wire format cannot express.
    pub(super) fn problem(&self) -> Option<&'static str> {
        if self.partition >= Some(PARTITIONS_MAX) {
            Some("partitions go from 0 to 9,999")
        } else if self.timestamp_ms.is_some_and(i64::is_negative) {
            Some("timestamp_ms must not be negative")
        } else if self
            .idempotency_key
            .is_some_and(|key| key.is_empty() || key.len() > wire::NAME_BYTES_MAX)
        {
            Some("idempotency_key: expected 1 to 200 bytes")
        } else {
            None
        }
    }

    /// Appends it to a frame; returns the position of its sequence there.
    #[inline]
    pub(super) fn write(&self, frame: &mut Vec<u8>, opcode: u8) -> usize {
        frame.nullable(self.key).nullable(Some(self.value)).u32(self.partition.unwrap_or(u32::MAX));
        let position = frame.len();
        frame.u64(self.sequence.unwrap_or(i64::MIN as u64));
        self.write_rest(frame, wire::PRODUCE, opcode);
        position
    }

    /// Appends the fields that a record has under `opcode`, but not under the lower opcode `has`.
    #[inline]
    pub(super) fn write_rest(&self, frame: &mut Vec<u8>, has: u8, opcode: u8) {
        if has == wire::PRODUCE && opcode != has {
            let start = frame.len();
            frame.u32(0);
            for header in self.headers {
                frame.header_field(Some(header.name)).header_field(header.value);
            }
            set_length(&mut frame[start..]);
        }
        if opcode == wire::WRITE && opcode != has {
            frame.bytes(&[self.is_null.into()]).u64(self.timestamp_ms.unwrap_or(-1) as u64);
            frame.u64(self.delay.as_millis().try_into().unwrap_or(u64::MAX));
            frame.text(self.idempotency_key.unwrap_or_default());
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Header<'a> {
    /// UTF-8, unless a Kafka client wrote something else.
    pub name: &'a [u8],
    /// `None` is not the same as empty.
    pub value: Option<&'a [u8]>,
}

impl<'a> Header<'a> {
    pub fn new(name: &'a str, value: &'a (impl AsRef<[u8]> + ?Sized)) -> Self {
        Self { name: name.as_bytes(), value: Some(value.as_ref()) }
    }
}

/// Where a produced record is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Written {
    pub partition: u32,
    /// Of a duplicate perhaps [`Written::OFFSET_UNKNOWN`].
    pub offset: u64,
    /// A retry: it had been written before.
    pub duplicate: bool,
}

impl Written {
    /// Its first answer was lost, and more than 128 records came behind it before the retry.
    pub const OFFSET_UNKNOWN: u64 = u64::MAX;

    pub(super) fn unknown(partition: u32) -> Self {
        Self { partition, offset: Self::OFFSET_UNKNOWN, duplicate: true }
    }
}

/// What to read: `Fetch { wait, ..Fetch::new("orders", 0, offset) }`.
#[derive(Clone, Copy, Debug)]
pub struct Fetch<'a> {
    pub topic: &'a str,
    pub partition: u32,
    /// Beyond the end: what comes from now on.
    pub offset: u64,
    /// By default as many as the broker gives.
    pub max_records: u32,
    /// 1 MiB by default. One record comes even when it is larger.
    pub max_bytes: u32,
    /// How long the broker waits for a first record, up to 30 s; added to the request's time-out.
    pub wait: Duration,
}

impl<'a> Fetch<'a> {
    pub fn new(topic: &'a str, partition: u32, offset: u64) -> Self {
        Self {
            topic,
            partition,
            offset,
            max_records: u32::MAX,
            max_bytes: 1 << 20,
            wait: Duration::ZERO,
        }
    }
}

/// What a read found. Its messages borrow from it; it borrows nothing from the client.
#[derive(Clone)]
pub struct Batch {
    /// To ask for next: offsets have gaps, never compute it.
    pub next_offset: u64,
    /// The offset behind the partition's last record.
    pub high_watermark: u64,
    count: usize,
    has_headers: bool,
    payload: Shared,
}

impl Batch {
    const HEAD_BYTES: usize = 20;

    /// Checks all of it, so that iterating cannot fail.
    pub(super) fn read(mut payload: Shared, has_headers: bool, count_max: usize) -> Result<Self> {
        let (next_offset, high_watermark, count) = Reader::whole(&payload, |reader| {
            let (next, end, count) = (reader.u64()?, reader.u64()?, reader.u32()? as usize);
            for _ in 0..count {
                let mut headers = Message::read(reader, has_headers)?.headers();
                while !headers.0.0.is_empty() {
                    headers.next()?;
                }
            }
            (count <= count_max).then_some((next, end, count))
        })?;
        payload.1.start += Self::HEAD_BYTES;
        Ok(Self { next_offset, high_watermark, count, has_headers, payload })
    }

    /// Takes one record with headers from a reader of the end of `payload`.
    pub(super) fn read_one(payload: &Shared, reader: &mut Reader) -> Option<Self> {
        let start = payload.1.end - reader.0.len();
        let next_offset = Message::read(reader, true)?.offset.checked_add(1)?;
        let payload = Shared(payload.0.clone(), start..payload.1.end - reader.0.len());
        Some(Self {
            next_offset,
            high_watermark: next_offset,
            count: 1,
            has_headers: true,
            payload,
        })
    }

    /// Moves up to `count` records, at least one, to a batch of their own.
    pub(super) fn take_front(&mut self, count: usize) -> Self {
        let mut front = self.clone();
        if count < self.count {
            let mut messages = self.iter();
            let last = messages.nth(count - 1).expect("the batch has more records");
            (front.count, front.next_offset) = (count, last.offset.wrapping_add(1));
            front.payload.1.end -= messages.rest.0.len();
        }
        self.count -= front.count;
        self.payload.1.start = front.payload.1.end;
        front
    }

    pub(super) fn first(&self) -> Message<'_> {
        self.iter().next().expect("the batch is not empty")
    }

    pub fn len(&self) -> usize {
        self.count
    }

    pub fn is_empty(&self) -> bool {
        self.count == 0
    }

    pub fn iter(&self) -> Messages<'_> {
        Messages { rest: Reader(&self.payload), has_headers: self.has_headers }
    }
}

impl fmt::Debug for Batch {
    fn fmt(&self, out: &mut fmt::Formatter) -> fmt::Result {
        out.debug_list().entries(self).finish()
    }
}

impl<'a> IntoIterator for &'a Batch {
    type Item = Message<'a>;
    type IntoIter = Messages<'a>;
    fn into_iter(self) -> Messages<'a> {
        self.iter()
    }
}

/// A record as it was read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Message<'a> {
    pub partition: u32,
    pub offset: u64,
    /// Since 1970.
    pub timestamp_ms: i64,
    pub key: Option<&'a [u8]>,
    pub value: &'a [u8],
    /// The value is null, and not merely empty. Only a consumer and a worker can tell.
    pub is_null: bool,
    headers: &'a [u8],
}

impl<'a> Message<'a> {
    /// A fetch and a consumer bring them; a consume does not.
    pub fn headers(&self) -> Headers<'a> {
        Headers(Reader(self.headers))
    }

    #[inline(always)]
    fn read(reader: &mut Reader<'a>, has_headers: bool) -> Option<Self> {
        let mut head = Reader(reader.bytes(20)?);
        let (key, value) = (reader.nullable()?, reader.nullable()?);
        Some(Self {
            partition: head.u32()?,
            offset: head.u64()?,
            timestamp_ms: head.u64()? as i64,
            key,
            value: value.unwrap_or_default(),
            is_null: value.is_none(),
            headers: if has_headers { reader.sized()? } else { &[] },
        })
    }
}

#[derive(Clone, Debug)]
pub struct Messages<'a> {
    rest: Reader<'a>,
    has_headers: bool,
}

impl<'a> Iterator for Messages<'a> {
    type Item = Message<'a>;
    #[inline]
    fn next(&mut self) -> Option<Message<'a>> {
        Message::read(&mut self.rest, self.has_headers)
    }
}

#[derive(Clone, Debug)]
pub struct Headers<'a>(Reader<'a>);

impl<'a> Iterator for Headers<'a> {
    type Item = Header<'a>;
    fn next(&mut self) -> Option<Header<'a>> {
        Some(Header { name: self.0.header_field()??, value: self.0.header_field()? })
    }
}
