// SPDX-License-Identifier: Apache-2.0
//! Records on their way to a broker, and back from it.
use super::Result;
use super::wire::{Put, Reader, Shared, set_length};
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
}

impl<'a> Record<'a> {
    pub fn new(value: &'a (impl AsRef<[u8]> + ?Sized)) -> Self {
        Self { value: value.as_ref(), ..Self::default() }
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

    /// Appends it to a frame; returns the position of its sequence there.
    #[inline]
    pub(super) fn write(&self, frame: &mut Vec<u8>, with_headers: bool) -> usize {
        frame.nullable(self.key).nullable(Some(self.value)).u32(self.partition.unwrap_or(u32::MAX));
        let position = frame.len();
        frame.u64(self.sequence.unwrap_or(i64::MIN as u64));
        if with_headers {
            let start = frame.len();
            frame.u32(0);
            for header in self.headers {
                frame.header_field(Some(header.name)).header_field(header.value);
            }
            set_length(&mut frame[start..]);
        }
        position
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Header<'a> {
    /// UTF-8, unless a client of another door wrote something else.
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
    pub(super) fn read(payload: Shared, has_headers: bool, count_max: usize) -> Result<Self> {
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
        Ok(Self { next_offset, high_watermark, count, has_headers, payload })
    }

    pub fn len(&self) -> usize {
        self.count
    }

    pub fn is_empty(&self) -> bool {
        self.count == 0
    }

    pub fn iter(&self) -> Messages<'_> {
        Messages { rest: Reader(&self.payload[Self::HEAD_BYTES..]), has_headers: self.has_headers }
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
    headers: &'a [u8],
}

impl<'a> Message<'a> {
    /// A fetch and a consumer bring them; a consume does not.
    pub fn headers(&self) -> Headers<'a> {
        Headers(Reader(self.headers))
    }

    #[inline(always)]
    fn read(reader: &mut Reader<'a>, has_headers: bool) -> Option<Self> {
        let mut head = Reader(reader.bytes(24)?);
        Some(Self {
            partition: head.u32()?,
            offset: head.u64()?,
            timestamp_ms: head.u64()? as i64,
            key: match head.u32()? {
                u32::MAX => None,
                size => Some(reader.bytes(size as usize)?),
            },
            value: reader.sized()?,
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
