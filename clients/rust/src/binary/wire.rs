// SPDX-License-Identifier: Apache-2.0
//! The bytes of ES01; docs/reference/protocol-es01.md has their layouts.
use super::{Error, ErrorKind, Result};
use std::ops::{Deref, Range};
use std::{sync::Arc, time::Duration};

pub const PRODUCE: u8 = 0x01;
pub const CONSUME: u8 = 0x02;
pub const PING: u8 = 0x03;
pub const APPEND: u8 = 0x21;
pub const FETCH: u8 = 0x22;
pub const DESCRIBE: u8 = 0x23;
pub const WATCH: u8 = 0x24;
pub const COMMIT: u8 = 0x25;
pub const OFFSETS: u8 = 0x26;
pub const JOIN: u8 = 0x27;
pub const LEAVE: u8 = 0x29;
pub const CONDITIONAL_APPEND: u8 = 0x2a;
pub const WRITE: u8 = 0x2b;
pub const LAYOUT: u8 = 0x2c;
pub const SYNC: u8 = 0x2d;
pub const MEMBER_COMMIT: u8 = 0x2e;
pub const NAME: u8 = 0x2f;
pub const TAKE: u8 = 0x30;
pub const ACK: u8 = 0x31;
pub const ACK_AND_TAKE: u8 = 0x32;
pub const JOB: u8 = 0x33;
pub const CANCEL: u8 = 0x34;
pub const ANSWER_BIT: u8 = 0x80;
pub const ERROR: u8 = 0xff;

/// A flag in a fetch's wait: null values are told apart from empty ones.
pub const NULLS: u32 = 1 << 30;
pub const NO_WAIT: Duration = Duration::ZERO;
/// Of a watch, a member's commit or an ack.
pub const ROWS_MAX: usize = 512;
/// Of a topic, a client or an idempotency key.
pub const NAME_BYTES_MAX: usize = 200;
/// Length, request id and opcode.
pub const HEAD_BYTES: usize = 9;

/// A part of a buffer that it keeps alive.
#[derive(Clone)]
pub struct Shared(pub Arc<Vec<u8>>, pub Range<usize>);

impl From<Vec<u8>> for Shared {
    fn from(bytes: Vec<u8>) -> Self {
        let all = 0..bytes.len();
        Self(Arc::new(bytes), all)
    }
}

impl Deref for Shared {
    type Target = [u8];
    fn deref(&self) -> &[u8] {
        &self.0[self.1.clone()]
    }
}

/// Reads from the front; `None` where the bytes end too early.
#[derive(Clone, Debug)]
pub struct Reader<'a>(pub &'a [u8]);

impl<'a> Reader<'a> {
    /// What `read` makes of a payload, all of which it must take.
    pub fn whole<T>(payload: &'a [u8], read: impl FnOnce(&mut Self) -> Option<T>) -> Result<T> {
        let mut reader = Self(payload);
        let found = read(&mut reader).filter(|_| reader.0.is_empty());
        found.ok_or_else(|| Error::odd_answer("it does not fit its length, or its request"))
    }

    #[inline]
    pub fn bytes(&mut self, size: usize) -> Option<&'a [u8]> {
        self.0.split_off(..size)
    }

    #[inline]
    fn array<const SIZE: usize>(&mut self) -> Option<[u8; SIZE]> {
        self.bytes(SIZE)?.try_into().ok()
    }

    #[inline]
    pub fn u8(&mut self) -> Option<u8> {
        self.array().map(u8::from_be_bytes)
    }

    pub fn u16(&mut self) -> Option<u16> {
        self.array().map(u16::from_be_bytes)
    }

    #[inline]
    pub fn u32(&mut self) -> Option<u32> {
        self.array().map(u32::from_be_bytes)
    }

    #[inline]
    pub fn u64(&mut self) -> Option<u64> {
        self.array().map(u64::from_be_bytes)
    }

    /// Bytes behind their length of 32 bits.
    #[inline]
    pub fn sized(&mut self) -> Option<&'a [u8]> {
        let size = self.u32()?;
        self.bytes(size as usize)
    }

    /// The same, but the length -1 means null.
    #[inline]
    pub fn nullable(&mut self) -> Option<Option<&'a [u8]>> {
        match self.u32()? {
            u32::MAX => Some(None),
            size => self.bytes(size as usize).map(Some),
        }
    }

    pub fn name(&mut self) -> Option<&'a str> {
        let size = self.u16()?;
        str::from_utf8(self.bytes(size.into())?).ok()
    }

    /// Bytes, or null, behind a zig-zag varint.
    pub fn header_field(&mut self) -> Option<Option<&'a [u8]>> {
        let mut number = 0;
        for shift in (0..64).step_by(7) {
            let byte = self.u8()?;
            number |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return match number {
                    1 => Some(None),
                    _ if number % 2 == 0 => self.bytes((number / 2).try_into().ok()?).map(Some),
                    _ => None,
                };
            }
        }
        None
    }

    /// A count and that many rows. The count is believed only as far as rows follow.
    pub fn rows<T>(&mut self, mut row: impl FnMut(&mut Self) -> Option<T>) -> Option<Vec<T>> {
        let count = self.u32()? as usize;
        let mut rows = Vec::with_capacity(count.min(self.0.len() / 8));
        for _ in 0..count {
            rows.push(row(self)?);
        }
        Some(rows)
    }
}

/// Appends fields. Lengths that overflow theirs make a frame that is refused for its size.
pub trait Put {
    fn bytes(&mut self, bytes: &[u8]) -> &mut Self;

    fn u16(&mut self, number: u16) -> &mut Self {
        self.bytes(&number.to_be_bytes())
    }

    #[inline]
    fn u32(&mut self, number: u32) -> &mut Self {
        self.bytes(&number.to_be_bytes())
    }

    #[inline]
    fn u64(&mut self, number: u64) -> &mut Self {
        self.bytes(&number.to_be_bytes())
    }

    #[inline]
    fn nullable(&mut self, bytes: Option<&[u8]>) -> &mut Self {
        match bytes {
            Some(bytes) => self.u32(bytes.len() as u32).bytes(bytes),
            None => self.u32(u32::MAX),
        }
    }

    /// What fits the field is the broker's to judge.
    fn name(&mut self, what: &str, name: &str) -> Result<&mut Self> {
        if !(1..=usize::from(u16::MAX)).contains(&name.len()) {
            return Err(ErrorKind::Invalid.with(format_args!("{what}: it is empty, or too long")));
        }
        Ok(self.text(name))
    }

    /// A text that is known to fit its field.
    fn text(&mut self, text: &str) -> &mut Self {
        self.u16(text.len() as u16).bytes(text.as_bytes())
    }

    fn header_field(&mut self, bytes: Option<&[u8]>) -> &mut Self {
        let mut number = bytes.map_or(1, |bytes| 2 * bytes.len());
        while number >= 0x80 {
            self.bytes(&[number as u8 | 0x80]);
            number >>= 7;
        }
        self.bytes(&[number as u8]).bytes(bytes.unwrap_or_default())
    }
}

impl Put for Vec<u8> {
    #[inline]
    fn bytes(&mut self, bytes: &[u8]) -> &mut Self {
        self.extend_from_slice(bytes);
        self
    }
}

/// Sets the first four bytes to the size of those behind them.
pub fn set_length(bytes: &mut [u8]) {
    let (length, rest) = bytes.split_at_mut(4);
    length.copy_from_slice(&(rest.len() as u32).to_be_bytes());
}
