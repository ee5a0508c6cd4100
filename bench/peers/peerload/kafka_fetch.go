// SPDX-License-Identifier: Apache-2.0

package main

import (
	"encoding/binary"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// endOf is the offset behind the last whole batch, or from where there is none.
func endOf(batches []byte, from int64) int64 {
	for len(batches) >= 61 {
		size := 12 + int(binary.BigEndian.Uint32(batches[8:]))
		if size > len(batches) {
			break
		}
		from = int64(binary.BigEndian.Uint64(batches)) + int64(binary.BigEndian.Uint32(batches[23:])) + 1
		batches = batches[size:]
	}
	return from
}

// read goes through one partition again and again, with the limits of Kafka's own consumer.
func (l load) read(index int, end time.Time) (found outcome) {
	connection, err := net.Dial("tcp", l.addr)
	fail(err)
	defer connection.Close()
	request := kmsg.NewPtrFetchRequest()
	request.SetVersion(11)
	request.MaxBytes = 50 << 20
	request.Topics = []kmsg.FetchRequestTopic{{Topic: l.topic,
		Partitions: []kmsg.FetchRequestTopicPartition{kmsg.NewFetchRequestTopicPartition()}}}
	asked := &request.Topics[0].Partitions[0]
	asked.Partition, asked.PartitionMaxBytes = int32(index%l.parts), 1<<20
	var buffer []byte
	for began := time.Now(); began.Before(end); began = time.Now() {
		_, err := connection.Write(frame(request))
		fail(err)
		body, err := answer(connection, &buffer)
		fail(err)
		found.latencies = append(found.latencies, time.Since(began))
		response := request.ResponseKind().(*kmsg.FetchResponse)
		fail(response.ReadFrom(body))
		got := response.Topics[0].Partitions[0]
		next := endOf(got.RecordBatches, asked.FetchOffset)
		if got.ErrorCode != 0 || next == asked.FetchOffset {
			found.errors++
			break
		}
		found.fetched += int(next - asked.FetchOffset)
		asked.FetchOffset = next % got.HighWatermark
	}
	return found
}

func (l load) fetch() report {
	l.batch = 0 // records count as they come
	return l.run(l.read)
}
