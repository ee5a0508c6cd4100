// SPDX-License-Identifier: Apache-2.0

package main

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const probePause = 10 * time.Millisecond // between rounds, and before a retry

// What Kafka's clients try again: unknown partition, no leader, not the leader, timed out, too few replicas.
var passingCodes = []int16{3, 5, 6, 7, 19, 20}

// leaders has the address of each partition's leader, as the first broker that answers knows them.
func (l load) leaders() map[int32]string {
	request := kmsg.NewPtrMetadataRequest()
	request.SetVersion(1)
	request.Topics = []kmsg.MetadataRequestTopic{{Topic: &l.topic}}
	found := map[int32]string{}
	for _, addr := range strings.Split(l.addr, ",") {
		response, err := ask(addr, request)
		if err != nil {
			continue
		}
		brokers := map[int32]string{}
		for _, broker := range response.(*kmsg.MetadataResponse).Brokers {
			brokers[broker.NodeID] = net.JoinHostPort(broker.Host, fmt.Sprint(broker.Port))
		}
		for _, partition := range response.(*kmsg.MetadataResponse).Topics[0].Partitions {
			found[partition.Partition] = brokers[partition.Leader]
		}
		break
	}
	return found
}

func (l load) producerID() int64 {
	for range 3000 {
		response, err := ask(strings.Split(l.addr, ",")[0], kmsg.NewPtrInitProducerIDRequest())
		fail(err)
		if given := response.(*kmsg.InitProducerIDResponse); given.ErrorCode == 0 {
			return given.ProducerID
		}
		time.Sleep(probePause)
	}
	fail(fmt.Errorf("no producer id"))
	return 0
}

func numberedBatch(size int, producer int64, sequence int) []byte {
	batch := batchOf(1, size)
	binary.BigEndian.PutUint64(batch[43:], uint64(producer))
	binary.BigEndian.PutUint16(batch[51:], 0)
	binary.BigEndian.PutUint32(batch[53:], uint32(sequence))
	binary.BigEndian.PutUint32(batch[17:], crc32.Checksum(batch[21:], crc32.MakeTable(crc32.Castagnoli)))
	return batch
}

func (l load) produceTo(addr string, partitions []int32, batch []byte) []kmsg.ProduceResponseTopicPartition {
	topic := kmsg.ProduceRequestTopic{Topic: l.topic}
	for _, partition := range partitions {
		topic.Partitions = append(topic.Partitions,
			kmsg.ProduceRequestTopicPartition{Partition: partition, Records: batch})
	}
	response, err := ask(addr, &kmsg.ProduceRequest{Version: 7, Acks: -1, TimeoutMillis: 30000,
		Topics: []kmsg.ProduceRequestTopic{topic}})
	if err != nil {
		return nil
	}
	return response.(*kmsg.ProduceResponse).Topics[0].Partitions
}

// round gives each partition the batch, as often as it takes. Another offset than the expected one
// is a record lost or doubled.
func (l load) round(leaders *map[int32]string, batch []byte, offset int64) (found outcome) {
	began := time.Now()
	done := make([]bool, l.parts)
	for time.Since(began) < 2*time.Minute {
		open := map[string][]int32{}
		for partition := range int32(l.parts) {
			if addr := (*leaders)[partition]; !done[partition] && addr != "" {
				open[addr] = append(open[addr], partition)
			}
		}
		var wait sync.WaitGroup
		var lock sync.Mutex
		for addr, partitions := range open {
			wait.Go(func() {
				results := l.produceTo(addr, partitions, batch)
				lock.Lock()
				defer lock.Unlock()
				for _, result := range results {
					if slices.Contains(passingCodes, result.ErrorCode) {
						continue
					}
					done[result.Partition] = true
					found.latencies = append(found.latencies, time.Since(began))
					if result.ErrorCode != 0 || result.BaseOffset != offset {
						found.errors++
					}
				}
			})
		}
		wait.Wait()
		time.Sleep(probePause)
		if len(found.latencies) == l.parts {
			return found
		}
		*leaders = l.leaders()
	}
	fail(fmt.Errorf("%d partitions take no record", l.parts-len(found.latencies)))
	return found
}

// probe is the only writer of a new topic. It prints a line when it begins to measure; a latency
// includes all retries.
func (l load) probe() report {
	const warmup = 5
	var ended atomic.Bool
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		ended.Store(true)
	}()
	producer, leaders := l.producerID(), l.leaders()
	return l.run(func(int, time.Time) (found outcome) {
		for sequence, last := 0, false; !last; sequence++ {
			last = ended.Load() // one whole round begins behind the end
			one := l.round(&leaders, numberedBatch(l.size, producer, sequence), int64(sequence))
			found.errors += one.errors
			if sequence == warmup {
				fmt.Println("measuring")
			} else if sequence > warmup {
				found.latencies = append(found.latencies, one.latencies...)
			}
		}
		return found
	})
}
