// SPDX-License-Identifier: Apache-2.0
//! A topic's partitions, and which of them a key goes to.
use std::ops::Range;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Topic {
    pub partitioner: Partitioner,
    /// For each partition: from its first kept offset to its high watermark.
    pub partitions: Vec<Range<u64>>,
}

impl Topic {
    /// Where the broker puts a record with this key that names no partition.
    pub fn partition_of(&self, key: impl AsRef<[u8]>) -> u32 {
        self.partitioner.partition_of(key.as_ref(), self.partitions.len() as u32)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Partitioner {
    Fnv1a,
    Murmur2,
}

impl Partitioner {
    /// One of `count` partitions. Panics when that is 0.
    pub fn partition_of(self, key: &[u8], count: u32) -> u32 {
        match self {
            Self::Fnv1a => (fnv1a(key) as i32).unsigned_abs() % count,
            Self::Murmur2 => (murmur2(key) & 0x7fff_ffff) % count,
        }
    }
}

fn fnv1a(key: &[u8]) -> u32 {
    key.iter().fold(2166136261, |hash, &byte| (hash ^ u32::from(byte)).wrapping_mul(16777619))
}

fn murmur2(key: &[u8]) -> u32 {
    let mix = |word: u32| word.wrapping_mul(0x5bd1_e995);
    let (words, rest) = key.as_chunks();
    let mut hash = 0x9747_b28c ^ key.len() as u32;
    for &word in words {
        let word = mix(u32::from_le_bytes(word));
        hash = mix(hash) ^ mix(word ^ (word >> 24));
    }
    if !rest.is_empty() {
        hash = mix(hash ^ rest.iter().rfold(0, |word, &byte| word << 8 | u32::from(byte)));
    }
    hash = mix(hash ^ (hash >> 13));
    hash ^ (hash >> 15)
}
