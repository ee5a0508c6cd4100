// SPDX-License-Identifier: Apache-2.0

// The verb jobs fills a queue, and then drains it with workers that each hold one job at a time.
// A worker's request finishes its last job and takes the next, and awaits the response to both.

package main

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

// jobQueue is one connection to a queue. A job's value is its number.
type jobQueue interface {
	create()
	add(values []string)
	// exchange finishes the previous job, if any. It returns the next one, or "" if none is left.
	exchange() string
}

// lineConn is a connection whose protocol has lines and blocks of a known size.
type lineConn struct {
	*bufio.ReadWriter
	topic string
}

func (c lineConn) send(format string, values ...any) {
	_, err := fmt.Fprintf(c, format, values...)
	fail(err)
}

func (c lineConn) line() string {
	fail(c.Flush())
	line, err := c.ReadString('\n')
	fail(err)
	return strings.TrimRight(line, "\r\n")
}

func (c lineConn) block(size int) string {
	block := make([]byte, size)
	_, err := io.ReadFull(c, block)
	fail(err)
	return string(block)
}

func number(text string) int {
	value, err := strconv.Atoi(text)
	fail(err)
	return value
}

func (l load) openQueue(protocol string, connection int) jobQueue {
	addresses := strings.Split(l.addr, ",")
	socket, err := net.Dial("tcp", addresses[connection%len(addresses)])
	fail(err)
	conn := lineConn{bufio.NewReadWriter(bufio.NewReader(socket), bufio.NewWriter(socket)), l.topic}
	switch protocol {
	case "http":
		return openHTTP(conn)
	case "redis":
		return &redisQueue{lineConn: conn, worker: strconv.Itoa(connection)}
	case "nats":
		return openNats(conn, connection)
	}
	fail(fmt.Errorf("unknown protocol %q", protocol))
	return nil
}

// jobs counts a job that is delivered twice, or never, as an error.
func (l load) jobs(protocol string, count int) report {
	filler := l.openQueue(protocol, l.conns)
	filler.create()
	for first := 0; first < count; first += l.batch {
		var values []string
		for each := first; each < min(first+l.batch, count); each++ {
			values = append(values, fmt.Sprintf("%0*d", l.size, each))
		}
		filler.add(values)
	}
	queues := make([]jobQueue, l.conns)
	for connection := range queues {
		queues[connection] = l.openQueue(protocol, connection)
	}
	deliveries := make([]atomic.Int32, count)
	l.batch = 1
	found := l.run(func(connection int, _ time.Time) (result outcome) {
		for {
			began := time.Now()
			value := queues[connection].exchange()
			if value == "" {
				return result
			}
			deliveries[number(value)].Add(1)
			result.latencies = append(result.latencies, time.Since(began))
		}
	})
	for each := range deliveries {
		if deliveries[each].Load() != 1 {
			found.Errors++
		}
	}
	return found
}
