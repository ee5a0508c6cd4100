// SPDX-License-Identifier: Apache-2.0

// The mixed load runs franz-go producers and consumers at the same time. It creates a topic, runs
// a warm-up phase and a measured phase, checks what arrived, and deletes the topic. A phase ends
// when the consumers have received all of its records. The program exits with 1 if a produce fails,
// or if a record is lost, duplicated or changed.
//
// With -drain, the topic must exist, and the clients start at its end. The measured phase then lasts
// until one more consumer has read the older records, and the rate is that consumer's.

package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	mixedPatience   = 60 * time.Second // the longest wait for a record or a response
	keyCount        = 100_000
	bufferedRecords = 10_000 // of each producer
)

var codecs = map[string]kgo.CompressionCodec{
	"none": kgo.NoCompression(), "lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression()}

type mixedOptions struct {
	rate, reads                     int
	records, unread                 uint64
	keyed, keep, draining           bool
	warmup, behind                  float64
	codec, authority, pids, configs string
	device, traceFile               string
	announcing                      bool
}

func (o *mixedOptions) declare(flags *flag.FlagSet) {
	flags.IntVar(&o.rate, "rate", 0, "mixed: records a second from all producers; 0 is no limit")
	flags.IntVar(&o.reads, "reads", 1, "mixed: sets of consumers, each of which reads every record")
	flags.BoolVar(&o.keyed, "keyed", false, "mixed: give each record a key")
	flags.BoolVar(&o.keep, "keep", false, "mixed: do not delete the topic at the end")
	flags.BoolVar(&o.draining, "drain", false, "mixed: read the topic's older records meanwhile")
	flags.Uint64Var(&o.records, "records", 0, "mixed: stop after this many records; 0 is no limit")
	flags.Uint64Var(&o.unread, "unread", 0, "mixed: wait while this many records are unread; 0 is no limit")
	flags.Float64Var(&o.warmup, "warmup", 1, "mixed: seconds of load before the measurement")
	flags.Float64Var(&o.behind, "behind", 0, "mixed: seconds for which the consumers leave a record unread")
	flags.StringVar(&o.codec, "codec", "none", "mixed: none, lz4 or zstd")
	flags.StringVar(&o.authority, "ca", "", "mixed: use TLS, and trust the authority in this PEM file")
	flags.StringVar(&o.pids, "pids", "", "mixed: the brokers' processes, separated by commas")
	flags.StringVar(&o.device, "device", "", "mixed: the stat file of the brokers' disk, in /sys")
	flags.StringVar(&o.traceFile, "trace", "", "mixed: with -rate, write each record's latency to this file")
	flags.BoolVar(&o.announcing, "announce", false, "mixed: print a line when the measurement begins and ends")
	flags.StringVar(&o.configs, "configs", "", "mixed: the topic's NAME=VALUE, separated by commas")
}

type mixedReport struct {
	Records          uint64  `json:"records"`
	Deleted          uint64  `json:"deleted_records"` // by retention
	RecordsPerSecond float64 `json:"records_per_second"`
	P50              float64 `json:"p50_ms"`
	P99              float64 `json:"p99_ms"`
	BrokerCPU        float64 `json:"cpu_us"` // for each produced or drained record
	ClientCPU        float64 `json:"client_cpu_us"`
	ProduceP99       float64 `json:"produce_p99_ms"` // until the acknowledgement; only at a fixed rate
	Requests         float64 `json:"device_requests_per_second"`
	Written          float64 `json:"written_per_byte"` // for each byte of the records' values
	Memory           float64 `json:"memory_mb"`        // resident at the end of the load
	RecordBytes      float64 `json:"record_bytes"`     // in a batch, after compression
	Latencies        buckets `json:"latencies"`
	ProduceLatencies buckets `json:"produce_latencies"`
}

type mixedProducer struct {
	client    *kgo.Client
	sent      atomic.Uint64
	latencies histogram // franz-go calls the promises of a client one at a time
	trace     trace
}

type mixedConsumer struct {
	client    *kgo.Client
	arrivals  arrivals
	latencies histogram
}

type mixedRun struct {
	load
	mixedOptions
	bodies    bodies
	began     time.Time
	producers []mixedProducer
	consumers []mixedConsumer // `reads` sets of `conns` consumers
	sent      atomic.Uint64
	received  atomic.Uint64
	measuring atomic.Bool
	producing atomic.Bool
	drained   atomic.Bool

	sentBytes atomic.Uint64 // of the batches, after compression
}

// OnProduceBatchWritten is a hook of franz-go.
func (m *mixedRun) OnProduceBatchWritten(_ kgo.BrokerMetadata, _ string, _ int32,
	batch kgo.ProduceBatchMetrics) {
	m.sentBytes.Add(uint64(batch.CompressedBytes))
}

func commaList(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return r == ',' })
}

// awaitConsumers waits until fewer than `unread` of the sent records have not arrived. 0 is no limit.
func (m *mixedRun) awaitConsumers(sent, unread uint64) {
	if unread == 0 || sent < unread {
		return
	}
	expected, last := (sent-unread+1)*uint64(m.reads), m.received.Load()
	if last >= expected {
		return
	}
	for progressed := time.Now(); last < expected; {
		time.Sleep(time.Millisecond)
		if received := m.received.Load(); received > last {
			last, progressed = received, time.Now()
		} else if time.Since(progressed) > mixedPatience {
			fail(fmt.Errorf("only %d of %d records arrived", last, expected))
		}
	}
}

// produce sends one producer's records of a phase. At a fixed rate, the time at which a record is
// due does not depend on the broker, so the latency includes any wait for room in the buffer.
func (m *mixedRun) produce(number int, start, end time.Duration) {
	producer := &m.producers[number]
	unused := sync.Pool{New: func() any { return new(kgo.Record) }}
	acknowledged := func(record *kgo.Record, err error) {
		fail(err)
		if m.rate > 0 && m.measuring.Load() {
			id, _ := m.bodies.parse(record.Value)
			wait := time.Since(m.began) - id.due
			producer.latencies.add(wait)
			if m.traceFile != "" {
				producer.trace.add(id.due-start, wait)
			}
		}
		unused.Put(record)
	}
	for turn := number; ; turn += m.conns {
		due := time.Since(m.began)
		if m.rate > 0 {
			due = start + time.Duration(turn)*time.Second/time.Duration(m.rate)
			time.Sleep(due - time.Since(m.began))
		}
		if due >= end || m.drained.Load() || (m.records > 0 && m.sent.Load() >= m.records) {
			break
		}
		m.awaitConsumers(m.sent.Add(1), m.unread)
		id := recordID{uint64(number), producer.sent.Add(1) - 1, due}
		record := unused.Get().(*kgo.Record)
		*record = kgo.Record{Key: record.Key[:0], Value: m.bodies.appendValue(record.Value[:0], id)}
		if m.keyed {
			key := (id.sequence*uint64(m.conns) + id.producer) % keyCount
			record.Key = strconv.AppendUint(append(record.Key, "customer-"...), key, 10)
		}
		producer.client.Produce(context.Background(), record, acknowledged)
	}
	fail(producer.client.Flush(context.Background()))
}

func (m *mixedRun) consume(ctx context.Context, consumer *mixedConsumer) {
	for {
		fetches := consumer.client.PollFetches(ctx)
		if ctx.Err() != nil {
			return
		}
		fail(fetches.Err())
		now, measuring := time.Since(m.began), m.measuring.Load()
		oldest := now
		fetches.EachRecord(func(record *kgo.Record) {
			id, intact := m.bodies.parse(record.Value)
			if !intact || id.producer >= uint64(m.conns) ||
				id.sequence >= m.producers[id.producer].sent.Load() {
				fail(fmt.Errorf("no producer sent the record at offset %d of partition %d",
					record.Offset, record.Partition))
			}
			consumer.arrivals.add(id)
			oldest = min(oldest, id.due)
			if measuring {
				consumer.latencies.add(now - id.due)
			}
		})
		m.received.Add(uint64(fetches.NumRecords()))
		if m.producing.Load() {
			time.Sleep(oldest + time.Duration(m.behind*float64(time.Second)) - now)
		}
	}
}

// phase produces for the duration and waits for the consumers. It returns the number of records
// that were sent since the program started.
func (m *mixedRun) phase(duration time.Duration) uint64 {
	var producing sync.WaitGroup
	start := time.Since(m.began)
	for number := range m.producers {
		producing.Go(func() { m.produce(number, start, start+duration) })
	}
	m.producing.Store(m.measuring.Load())
	producing.Wait()
	m.producing.Store(false)
	m.awaitConsumers(m.sent.Load(), 1)
	return m.sent.Load()
}

func (m *mixedRun) connect(starts []int64) {
	m.producers = make([]mixedProducer, m.conns)
	for number := range m.producers {
		// Idempotence and acks=all are the defaults of franz-go.
		m.producers[number].client = m.client(kgo.DefaultProduceTopic(m.topic), kgo.WithHooks(m),
			kgo.ProducerLinger(time.Millisecond), kgo.ProducerBatchCompression(codecs[m.codec]),
			kgo.MaxBufferedRecords(bufferedRecords), kgo.RecordDeliveryTimeout(mixedPatience))
	}
	m.consumers = make([]mixedConsumer, m.reads*m.conns)
	for number := range m.consumers {
		assigned := map[int32]kgo.Offset{}
		for partition := number % m.conns; partition < m.parts; partition += m.conns {
			assigned[int32(partition)] = kgo.NewOffset().At(starts[partition])
		}
		m.consumers[number].arrivals.seen = make([][]uint64, m.conns)
		m.consumers[number].client = m.client(
			kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{m.topic: assigned}))
	}
}

func (m *mixedRun) measure() (found mixedReport, sent uint64) {
	before := m.phase(time.Duration(m.warmup * float64(time.Second)))
	m.measuring.Store(true)
	start, brokers, client := time.Now(), cpuSeconds(m.pids), cpuSeconds("self")
	requests, written := deviceCounts(m.device)
	var drained uint64
	var draining sync.WaitGroup
	if m.draining {
		draining.Go(func() {
			drained = m.drainApart()
			found.RecordsPerSecond = float64(drained) / time.Since(start).Seconds()
			m.drained.Store(true)
		})
	}
	m.announce("begin")
	sent = m.phase(m.duration)
	draining.Wait()
	m.announce("end")
	found.Records = sent - before
	records := float64(found.Records)
	if !m.draining {
		found.RecordsPerSecond = records / time.Since(start).Seconds()
	}
	found.BrokerCPU = (cpuSeconds(m.pids) - brokers) * 1e6 / (records + float64(drained))
	found.ClientCPU = (cpuSeconds("self") - client) * 1e6 / records
	requestsAfter, writtenAfter := deviceCounts(m.device)
	found.Requests = (requestsAfter - requests) / time.Since(start).Seconds()
	found.Written = (writtenAfter - written) / records / float64(m.size)
	found.Memory = residentBytes(m.pids) / 1e6
	var latencies histogram
	for number := range m.producers {
		latencies.merge(&m.producers[number].latencies)
	}
	found.ProduceP99, found.ProduceLatencies = latencies.quantile(.99), latencies.buckets()
	return found, sent
}

func (l load) mixed(options mixedOptions) mixedReport {
	if _, known := codecs[options.codec]; !known {
		fail(fmt.Errorf("unknown codec %q", options.codec))
	}
	if l.size < 100 || l.conns < 1 || l.parts < l.conns || options.reads < 1 || l.duration <= 0 {
		fail(errors.New("mixed needs -size of 100 or more, -parts of -conns or more, " +
			"and positive -conns, -reads and -secs"))
	}
	m := &mixedRun{load: l, mixedOptions: options, bodies: makeBodies(l.size), began: time.Now()}
	admin := m.client()
	if !m.draining {
		m.createTopic(admin)
	}
	older, err := m.offsets(admin, endOffset)
	fail(err)
	m.connect(older)
	var consuming sync.WaitGroup
	ctx, stop := context.WithCancel(context.Background())
	for number := range m.consumers {
		consuming.Go(func() { m.consume(ctx, &m.consumers[number]) })
	}
	found, sent := m.measure()
	stop()
	consuming.Wait()

	var latencies histogram
	for set := range slices.Chunk(m.consumers, m.conns) {
		var all []*arrivals
		for number := range set {
			all = append(all, &set[number].arrivals)
			latencies.merge(&set[number].latencies)
			set[number].client.Close()
		}
		fail(checkOnce(all, sent))
	}
	// The consumers stop at the expected count, so they would miss a duplicate at the very end.
	ends, err := m.offsets(admin, endOffset)
	fail(err)
	if stored := sum(ends) - sum(older); stored != sent {
		fail(fmt.Errorf("the topic got %d records, but the producers sent %d", stored, sent))
	}
	starts, err := m.offsets(admin, startOffset)
	fail(err)
	found.Deleted = sum(starts)
	if !m.keep {
		m.deleteTopic(admin)
	}
	found.P50, found.P99 = latencies.quantile(.5), latencies.quantile(.99)
	found.Latencies = latencies.buckets()
	found.RecordBytes = float64(m.sentBytes.Load()) / float64(sent)
	if m.traceFile != "" {
		m.writeTrace()
	}
	return found
}
