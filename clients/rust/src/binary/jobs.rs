// SPDX-License-Identifier: Apache-2.0
//! Finding and cancelling a single job of a queue.
use super::wire::{self, Put, Reader};
use super::{BinaryClient, Result};
use std::time::{Duration, SystemTime};

/// The state of a job. `attempts` counts its deliveries so far, without the postponed ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JobState {
    /// It is not due yet, or waits for a retry.
    Delayed { attempts: u32, next_attempt: SystemTime },
    /// A worker can take it now.
    Waiting { attempts: u32 },
    /// A worker has it.
    Running { attempts: u32 },
    /// It was accepted, cancelled, given up or deleted. The queue does not remember which.
    Finished,
}

/// The outcome of [`BinaryClient::cancel_job`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[must_use = "a job that is running or finished is not cancelled"]
pub enum Cancellation {
    /// No worker of the queue gets the job, unless a seek or a mirror's fail-over brings it back.
    Cancelled,
    /// Nothing was changed, because a worker has the job.
    Running,
    /// The job was finished already. If a response was lost, this call may have cancelled it.
    Finished,
}

impl BinaryClient {
    /// The state of the job that a produce has written at `partition` and `offset`.
    pub fn job_state(
        &mut self,
        queue: &str,
        topic: &str,
        partition: u32,
        offset: u64,
    ) -> Result<JobState> {
        let reply = self.ask(wire::JOB, &query(queue, topic, partition, offset)?, wire::NO_WAIT)?;
        Reader::whole(&reply, |reader| {
            let (state, attempts) = (reader.u8()?, reader.u8()?.into());
            let next_attempt =
                SystemTime::UNIX_EPOCH.checked_add(Duration::from_millis(reader.u64()?))?;
            match state {
                0 => Some(JobState::Delayed { attempts, next_attempt }),
                1 => Some(JobState::Waiting { attempts }),
                2 => Some(JobState::Running { attempts }),
                3 => Some(JobState::Finished),
                _ => None,
            }
        })
    }

    /// Cancels a job durably, if it is delayed or waiting.
    pub fn cancel_job(
        &mut self,
        queue: &str,
        topic: &str,
        partition: u32,
        offset: u64,
    ) -> Result<Cancellation> {
        let query = query(queue, topic, partition, offset)?;
        let reply = self.ask(wire::CANCEL, &query, wire::NO_WAIT)?;
        Reader::whole(&reply, |reader| match reader.u8()? {
            0 | 1 => Some(Cancellation::Cancelled),
            2 => Some(Cancellation::Running),
            3 => Some(Cancellation::Finished),
            _ => None,
        })
    }
}

fn query(queue: &str, topic: &str, partition: u32, offset: u64) -> Result<Vec<u8>> {
    let mut query = Vec::new();
    query.name("topic", topic)?.name("queue", queue)?.u32(partition).u64(offset);
    Ok(query)
}
