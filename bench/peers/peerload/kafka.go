// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bufio"
	"cmp"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func (l load) request(connection int) []byte {
	request := kmsg.NewPtrProduceRequest()
	request.SetVersion(7)
	request.Acks = -1
	request.TimeoutMillis = 30000
	partition := kmsg.NewProduceRequestTopicPartition()
	partition.Partition = int32(connection % l.parts)
	partition.Records = batchOf(l.batch, l.size)
	topic := kmsg.NewProduceRequestTopic()
	topic.Topic = l.topic
	topic.Partitions = append(topic.Partitions, partition)
	request.Topics = append(request.Topics, topic)
	return frame(request)
}

// drive sends a request for each answer; answers come in order, and are too small to fill a socket.
func (l load) drive(connection net.Conn, request []byte, end time.Time) (found outcome) {
	sent := make(chan time.Time, l.depth)
	from := bufio.NewReaderSize(connection, 4<<10)
	var buffer []byte
	for {
		for now := time.Now(); len(sent) < l.depth && now.Before(end); now = time.Now() {
			sent <- now
			_, err := connection.Write(request)
			fail(err)
		}
		if len(sent) == 0 {
			break
		}
		body, err := answer(from, &buffer)
		fail(err)
		found.latencies = append(found.latencies, time.Since(<-sent))
		response := kmsg.NewPtrProduceResponse()
		response.SetVersion(7)
		fail(response.ReadFrom(body))
		if response.Topics[0].Partitions[0].ErrorCode != 0 {
			found.errors++
		}
	}
	return found
}

func (l load) kafka() report {
	connections := make([]net.Conn, l.conns)
	var leaders map[int32]string
	if l.replicas > 1 {
		leaders = l.leaders()
	}
	for i := range connections {
		connection, err := net.Dial("tcp", cmp.Or(leaders[int32(i%l.parts)], l.addr))
		fail(err)
		connections[i] = connection
	}
	return l.run(func(i int, end time.Time) outcome {
		return l.drive(connections[i], l.request(i), end)
	})
}
