// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// drain reads the topic from its start with one franz-go consumer, until each partition has reached
// the end that it had at first, or until the time is up. It returns the number of records read.
func (l load) drain(options mixedOptions) (records uint64) {
	m := &mixedRun{load: l, mixedOptions: options, bodies: makeBodies(l.size)}
	client := m.client(kgo.ConsumeTopics(m.topic))
	ends, err := m.offsets(client, endOffset)
	fail(err)
	ctx, cancel := context.WithTimeout(context.Background(), l.duration)
	defer cancel()
	next := make([]int64, m.parts)
	for missing := sum(ends); missing > 0; {
		fetches := client.PollFetches(ctx)
		if ctx.Err() != nil {
			break
		}
		fail(fetches.Err())
		fetches.EachRecord(func(record *kgo.Record) {
			partition := record.Partition
			if _, intact := m.bodies.parse(record.Value); !intact || record.Offset != next[partition] {
				fail(fmt.Errorf("the record at offset %d of partition %d is changed or missing",
					next[partition], partition))
			}
			next[partition]++
			if record.Offset < ends[partition] {
				missing--
			}
		})
	}
	return sum(next)
}

// drainApart runs drain in another process, whose garbage collector cannot delay the live clients.
func (m *mixedRun) drainApart() uint64 {
	command := exec.Command(os.Args[0], append([]string{"drain"}, os.Args[2:]...)...)
	command.Stderr = os.Stderr
	output, err := command.Output()
	fail(err)
	records, err := strconv.ParseUint(strings.TrimSpace(string(output)), 10, 64)
	fail(err)
	return records
}
