// SPDX-License-Identifier: Apache-2.0
//! A member of a group. It reads in rounds: one watch tells which of its partitions have records,
//! or waits for some; then each of those has one fetch, so that a busy one starves no other.
use super::wire::{self, Put, Reader};
use super::{Batch, BinaryClient, ClientOptions, ErrorKind, Fetch, Result, options::FOREVER};
use std::time::{Duration, Instant};

const TOPICS_MAX: usize = 100;
const WATCHED_MAX: usize = 512;
/// Of a member with more partitions than one watch takes: only a round's last watch waits.
const PARTIAL_WAIT_MAX: Duration = Duration::from_millis(100);
const BEATS_PER_TIMEOUT: u32 = 10;
/// So long a rebalance may go unnoticed.
const BEAT_INTERVAL_MAX: Duration = Duration::from_secs(1);
const LEAVE_TIMEOUT: Duration = Duration::from_secs(1);

/// A partition that the member has.
#[derive(Clone, Copy, Default)]
struct Share {
    topic: usize,
    partition: u32,
    /// Where to read on; it moves only when a poll hands out what lies before it.
    position: u64,
    /// As last heard.
    high_watermark: u64,
    is_to_commit: bool,
}

impl Share {
    fn place(&self) -> (usize, u32) {
        (self.topic, self.partition)
    }

    fn has_records(&self) -> bool {
        self.position != self.high_watermark
    }
}

/// Reads its share of some topics: poll, work, commit.
///
/// Records are read at least once: what was not committed when a partition moves is read again by
/// its next member. Heartbeats leave from inside [`poll`](Self::poll) and
/// [`keep_alive`](Self::keep_alive); a member that calls neither for the broker's
/// `--coord-member-timeout` (10 s) loses its partitions, and its next poll joins again. Dropping it
/// leaves the group, which blocks up to a second, and commits nothing.
pub struct Consumer {
    /// Of a poll; 500 at first.
    pub max_records: u32,
    /// Of a poll; 1 MiB at first.
    pub max_bytes: u32,
    client: BinaryClient,
    group: String,
    topics: Vec<String>,
    /// As a join and a watch begin.
    encoded_topics: Vec<u8>,
    member_id: String,
    is_joined: bool,
    generation: u64,
    beat_interval: Duration,
    beat_due: Instant,
    /// By place.
    shares: Vec<Share>,
    /// The share that is looked at next.
    turn: usize,
}

impl Consumer {
    /// Connects and joins, for 1 to 100 topics that exist.
    pub fn join(
        address: &str,
        options: ClientOptions,
        group: &str,
        topics: &[impl AsRef<str>],
    ) -> Result<Self> {
        if !(1..=TOPICS_MAX).contains(&topics.len()) {
            return Err(ErrorKind::Invalid.with("topics: expected 1 to 100"));
        }
        let topics: Vec<String> = topics.iter().map(|topic| topic.as_ref().into()).collect();
        let mut encoded_topics = Vec::new();
        encoded_topics.name("topic", &topics[0])?.u16(topics.len() as u16 - 1);
        for topic in &topics[1..] {
            encoded_topics.name("topic", topic)?;
        }
        let mut consumer = Self {
            max_records: 500,
            max_bytes: 1 << 20,
            client: BinaryClient::connect(address, options)?,
            group: group.into(),
            topics,
            encoded_topics,
            member_id: String::new(),
            is_joined: false,
            generation: 0,
            beat_interval: BEAT_INTERVAL_MAX,
            beat_due: Instant::now(),
            shares: Vec::new(),
            turn: 0,
        };
        consumer.keep_alive().map(|()| consumer)
    }

    /// Its topics and partitions.
    pub fn assignment(&self) -> impl ExactSizeIterator<Item = (&str, u32)> {
        self.shares.iter().map(|share| (self.topics[share.topic].as_str(), share.partition))
    }

    /// The next records of one of its partitions, with their topic; `None` when none came within
    /// `wait`. A partition begins at the group's commit, else at its first record. After an error
    /// nothing was passed over, and it may be polled again.
    pub fn poll(&mut self, wait: Duration) -> Result<Option<(String, Batch)>> {
        // The group may have changed along with an error.
        self.poll_until(Instant::now() + wait.min(FOREVER))
            .inspect_err(|_| self.beat_due = Instant::now())
    }

    /// Commits all that polls have returned, of the partitions that it had at its last heartbeat.
    pub fn commit(&mut self) -> Result<()> {
        for share in self.shares.iter_mut().filter(|share| share.is_to_commit) {
            let topic = &self.topics[share.topic];
            self.client.commit(&self.group, topic, share.partition, share.position)?;
            share.is_to_commit = false;
        }
        Ok(())
    }

    /// For long work on one batch: sends a heartbeat if one is due, else returns at once.
    pub fn keep_alive(&mut self) -> Result<()> {
        if Instant::now() < self.beat_due {
            return Ok(());
        }
        if self.is_joined {
            let mut query = self.identity()?;
            let reply =
                self.client.ask(wire::HEARTBEAT, query.u64(self.generation), Duration::ZERO)?;
            self.is_joined = Reader::whole(&reply, Reader::u8)? == 0;
        }
        if !self.is_joined {
            self.rejoin()?;
        }
        self.beat_due = Instant::now() + self.beat_interval;
        Ok(())
    }

    /// Group and member, as queries have them.
    fn identity(&self) -> Result<Vec<u8>> {
        let (mut bytes, id) = (Vec::new(), self.member_id.as_bytes());
        bytes.name("group", &self.group)?.u16(id.len() as u16).bytes(id);
        Ok(bytes)
    }

    fn rejoin(&mut self) -> Result<()> {
        let query = [self.encoded_topics.clone(), self.identity()?].concat();
        let reply = self.client.ask(wire::JOIN, &query, Duration::ZERO)?;
        let read_share = |row: &mut Reader| {
            let topic = row.u16().map(usize::from).filter(|&topic| topic < self.topics.len())?;
            Some(Share { topic, partition: row.u32()?, ..Share::default() })
        };
        let (member_id, generation, timeout_ms, mut shares) = Reader::whole(&reply, |reader| {
            Some((reader.name()?, reader.u64()?, reader.u32()?, reader.rows(read_share)?))
        })?;
        // Over a generation that it did not see, a partition may have been another member's, or its
        // topic another one of that name.
        if member_id != self.member_id || generation.wrapping_sub(self.generation) > 1 {
            self.shares.clear();
        }
        self.member_id = member_id.into();
        shares.sort_by_key(Share::place);
        for of_topic in shares.chunk_by_mut(|a, b| a.topic == b.topic) {
            let commits = self.client.committed(&self.group, &self.topics[of_topic[0].topic])?;
            for share in of_topic {
                if let Ok(kept) = self.shares.binary_search_by_key(&share.place(), Share::place) {
                    *share = self.shares[kept];
                } else if let Some(&offset) = commits.get(&share.partition) {
                    (share.position, share.high_watermark) = (offset, offset);
                }
            }
        }
        let beat_ms = timeout_ms / BEATS_PER_TIMEOUT + 1;
        self.beat_interval = Duration::from_millis(beat_ms.into()).min(BEAT_INTERVAL_MAX);
        self.turn = shares.len();
        self.shares = shares;
        self.generation = generation;
        self.is_joined = true;
        Ok(())
    }

    fn poll_until(&mut self, until: Instant) -> Result<Option<(String, Batch)>> {
        loop {
            self.keep_alive()?;
            let is_new_round = self.turn >= self.shares.len();
            if is_new_round {
                self.begin_round(
                    until.min(self.beat_due).saturating_duration_since(Instant::now()),
                )?;
            }
            let found = self.read_on()?;
            if found.is_some() || (is_new_round && Instant::now() >= until) {
                return Ok(found);
            }
        }
    }

    fn begin_round(&mut self, mut wait: Duration) -> Result<()> {
        self.turn = 0;
        if self.shares.is_empty() {
            std::thread::sleep(wait); // more members than partitions
        }
        if self.shares.iter().all(Share::has_records) {
            return Ok(());
        }
        let mut chunks = self.shares.chunks_mut(WATCHED_MAX);
        while let Some(shares) = chunks.next() {
            let wait_ms = if chunks.len() == 0 { wait.as_micros().div_ceil(1000) } else { 0 };
            let mut query = self.encoded_topics.clone();
            query.u32(wait_ms as u32).u32(shares.len() as u32);
            for share in shares.iter() {
                query.u16(share.topic as u16).u32(share.partition).u64(share.position);
            }
            let reply = self.client.ask(wire::WATCH, &query, wait)?;
            let ends = Reader::whole(&reply, |reader| {
                reader.rows(Reader::u64).filter(|ends| ends.len() == shares.len())
            })?;
            shares.iter_mut().zip(ends).for_each(|(share, end)| share.high_watermark = end);
            let has_records = shares.iter().any(Share::has_records);
            wait = wait.min(if has_records { Duration::ZERO } else { PARTIAL_WAIT_MAX });
        }
        Ok(())
    }

    /// Goes on with the round, up to the first share that yields records.
    fn read_on(&mut self) -> Result<Option<(String, Batch)>> {
        while let Some(share) = self.shares.get_mut(self.turn) {
            self.turn += 1;
            if !share.has_records() {
                continue;
            }
            let topic = &self.topics[share.topic];
            let batch = self.client.fetch(Fetch {
                max_records: self.max_records,
                max_bytes: self.max_bytes,
                ..Fetch::new(topic, share.partition, share.position)
            })?;
            share.is_to_commit |= share.position != batch.next_offset;
            (share.position, share.high_watermark) = (batch.next_offset, batch.high_watermark);
            if !batch.is_empty() {
                return Ok(Some((topic.clone(), batch)));
            }
        }
        Ok(None)
    }
}

impl Drop for Consumer {
    fn drop(&mut self) {
        if !self.member_id.is_empty()
            && let Ok(query) = self.identity()
        {
            self.client.pipeline.options.request_timeout = LEAVE_TIMEOUT;
            // Where this fails, the broker notices the silence.
            let _ = self.client.ask(wire::LEAVE, &query, Duration::ZERO);
        }
    }
}
