// SPDX-License-Identifier: Apache-2.0
//! A payload as one gzip member (RFC 1952). An empty one stays empty.
use super::wire::{HEAD_BYTES, Put, set_length};
use super::{Error, Result};
use flate2::{Compress, Compression, Crc, FlushCompress, Status, bufread::GzDecoder};
use std::io::Read;

/// Magic, deflate, no flags, no time, an unknown system.
const MEMBER_HEAD: [u8; 10] = [0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 0xff];

/// Keeps its tables from frame to frame, which flate2's own gzip writer cannot.
pub struct Packer(Compress);

impl Packer {
    pub fn new() -> Self {
        Self(Compress::new(Compression::fast(), false))
    }

    /// The frame with its payload compressed.
    pub fn pack(&mut self, frame: &[u8]) -> Vec<u8> {
        let (head, payload) = frame.split_at(HEAD_BYTES);
        let mut packed = head.to_vec();
        if payload.is_empty() {
            return packed;
        }
        packed.bytes(&MEMBER_HEAD);
        self.0.reset();
        loop {
            packed.reserve(payload.len() / 2 + 64);
            let rest = &payload[self.0.total_in() as usize..];
            let status = self.0.compress_vec(rest, &mut packed, FlushCompress::Finish);
            if status.expect("any bytes can be compressed") == Status::StreamEnd {
                break;
            }
        }
        let mut crc = Crc::new();
        crc.update(payload);
        packed.bytes(&crc.sum().to_le_bytes()).bytes(&crc.amount().to_le_bytes());
        set_length(&mut packed);
        packed
    }
}

pub fn inflate(mut packed: &[u8], bytes_max: usize) -> Result<Vec<u8>> {
    let mut plain = Vec::new();
    let read = GzDecoder::new(&mut packed).take(bytes_max as u64 + 1).read_to_end(&mut plain);
    if read.map_err(Error::odd_answer)? > bytes_max {
        return Err(Error::odd_answer("it inflates to more than answer_bytes_max"));
    }
    if !packed.is_empty() {
        return Err(Error::odd_answer("bytes follow its gzip"));
    }
    Ok(plain)
}
