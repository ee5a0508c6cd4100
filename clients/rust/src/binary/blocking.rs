// SPDX-License-Identifier: Apache-2.0
//! The blocking client: a pipeline with one request at a time.
use super::wire::{self, Put, Reader};
use super::{Answer, Batch, ClientOptions, Fetch, PipelinedClient, Record, Result, Written};
use super::{Partitioner, Topic};
use std::{collections::BTreeMap, time::Duration};

/// One call, one answer. Calls block up to the options' `request_timeout`, and go on over a new
/// connection when one is lost, as those of a [`PipelinedClient`] do.
#[derive(Debug)]
pub struct BinaryClient {
    pub(super) pipeline: PipelinedClient,
}

impl BinaryClient {
    /// See [`PipelinedClient::connect`].
    pub fn connect(address: &str, options: ClientOptions) -> Result<Self> {
        PipelinedClient::connect(address, options).map(|pipeline| Self { pipeline })
    }

    /// Appends records as one request, durably; tells where each one is.
    pub fn produce(&mut self, topic: &str, records: &[Record]) -> Result<Vec<Written>> {
        self.pipeline.produce(topic, records)?;
        let Answer::Produced(written) = self.await_answer()? else { unreachable!() };
        Ok(written)
    }

    /// Appends records only if the partition ends at `expected_offset`. Otherwise nothing is
    /// written, and [`Error::end_offset`](super::Error::end_offset) returns the real end.
    pub fn append(
        &mut self,
        topic: &str,
        partition: u32,
        expected_offset: u64,
        records: &[Record],
    ) -> Result<Vec<Written>> {
        self.pipeline.append(topic, partition, expected_offset, records)?;
        let Answer::Produced(written) = self.await_answer()? else { unreachable!() };
        Ok(written)
    }

    /// Reads up to `max_records` and about `max_bytes` of what is there, without headers.
    pub fn consume(
        &mut self,
        topic: &str,
        partition: u32,
        offset: u64,
        max_records: u32,
        max_bytes: u32,
    ) -> Result<Batch> {
        self.pipeline.consume(topic, partition, offset, max_records, max_bytes)?;
        self.await_batch()
    }

    /// Reads with headers, and may wait for a record.
    pub fn fetch(&mut self, fetch: Fetch) -> Result<Batch> {
        self.pipeline.fetch(fetch)?;
        self.await_batch()
    }

    pub fn ping(&mut self) -> Result<()> {
        self.ask(wire::PING, b"ping", Duration::ZERO).map(drop)
    }

    /// The topic's partitions and their offsets.
    pub fn describe(&mut self, topic: &str) -> Result<Topic> {
        let reply = self.ask(wire::DESCRIBE, Vec::new().name("topic", topic)?, Duration::ZERO)?;
        Reader::whole(&reply, |reader| {
            let partitioner = Partitioner::of_byte(reader.u8()?);
            let partitions = reader.rows(|row| Some(row.u64()?..row.u64()?))?;
            (!partitions.is_empty()).then_some(Topic { partitioner, partitions })
        })
    }

    /// Notes, durably, that the group reads on at `offset`. No membership is needed.
    pub fn commit(&mut self, group: &str, topic: &str, partition: u32, offset: u64) -> Result<()> {
        self.pipeline.commit(group, topic, partition, offset)?;
        self.await_answer().map(drop)
    }

    /// The group's commits on the topic, by partition.
    pub fn committed(&mut self, group: &str, topic: &str) -> Result<BTreeMap<u32, u64>> {
        let mut query = Vec::new();
        query.name("topic", topic)?.name("group", group)?;
        let reply = self.ask(wire::OFFSETS, &query, Duration::ZERO)?;
        Reader::whole(&reply, |reader| reader.rows(|row| row.u32().zip(row.u64())))
            .map(BTreeMap::from_iter)
    }

    /// From payload to payload.
    pub(super) fn ask(&mut self, opcode: u8, query: &[u8], wait: Duration) -> Result<Vec<u8>> {
        self.pipeline.submit_payload(opcode, query, wait)?;
        self.await_answer().map(Answer::into_payload)
    }

    fn await_batch(&mut self) -> Result<Batch> {
        let Answer::Consumed(batch) = self.await_answer()? else { unreachable!() };
        Ok(batch)
    }

    fn await_answer(&mut self) -> Result<Answer> {
        self.pipeline.wait().expect("a request is in flight").1
    }
}
