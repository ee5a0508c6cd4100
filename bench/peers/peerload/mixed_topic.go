// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func (m *mixedRun) client(options ...kgo.Opt) *kgo.Client {
	// A node may not know the new topic yet, and by default a client asks again only after seconds.
	options = append(options, kgo.SeedBrokers(commaList(m.addr)...),
		kgo.MetadataMinAge(100*time.Millisecond))
	if m.authority != "" {
		text, err := os.ReadFile(m.authority)
		fail(err)
		trusted := x509.NewCertPool()
		if !trusted.AppendCertsFromPEM(text) {
			fail(fmt.Errorf("%s contains no certificate", m.authority))
		}
		options = append(options, kgo.DialTLSConfig(&tls.Config{RootCAs: trusted}))
	}
	client, err := kgo.NewClient(options...)
	fail(err)
	return client
}

// createTopic returns when every partition has a leader that answers.
func (m *mixedRun) createTopic(admin *kgo.Client) {
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions = m.topic, int32(m.parts)
	topic.ReplicationFactor = int16(m.replicas)
	for _, setting := range commaList(m.configs) {
		name, value, _ := strings.Cut(setting, "=")
		topic.Configs = append(topic.Configs,
			kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
	}
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics = append(request.Topics, topic)
	response, err := request.RequestWith(context.Background(), admin)
	fail(err)
	fail(kerr.ErrorForCode(response.Topics[0].ErrorCode))
	for deadline := time.Now().Add(mixedPatience); ; time.Sleep(100 * time.Millisecond) {
		if _, err = m.offsets(admin, endOffset); err == nil || time.Now().After(deadline) {
			break
		}
	}
	fail(err)
}

// The timestamps with which ListOffsets asks for the bounds of a partition.
const endOffset, startOffset = -1, -2

func sum(offsets []int64) (total uint64) {
	for _, offset := range offsets {
		total += uint64(offset)
	}
	return total
}

// offsets returns the endOffset or the startOffset of each partition.
func (m *mixedRun) offsets(admin *kgo.Client, which int64) ([]int64, error) {
	found := make([]int64, m.parts)
	topic := kmsg.NewListOffsetsRequestTopic()
	topic.Topic = m.topic
	for number := range m.parts {
		partition := kmsg.NewListOffsetsRequestTopicPartition()
		partition.Partition, partition.Timestamp = int32(number), which
		topic.Partitions = append(topic.Partitions, partition)
	}
	request := kmsg.NewPtrListOffsetsRequest()
	request.Topics = append(request.Topics, topic)
	response, err := request.RequestWith(context.Background(), admin)
	if err != nil {
		return nil, err
	}
	for _, answered := range response.Topics {
		for _, partition := range answered.Partitions {
			if err := kerr.ErrorForCode(partition.ErrorCode); err != nil {
				return nil, fmt.Errorf("list the offset of partition %d: %w", partition.Partition, err)
			}
			found[partition.Partition] = partition.Offset
		}
	}
	return found, nil
}

func (m *mixedRun) deleteTopic(admin *kgo.Client) {
	request := kmsg.NewPtrDeleteTopicsRequest()
	request.TimeoutMillis = int32(mixedPatience.Milliseconds())
	request.TopicNames = []string{m.topic}
	request.Topics = []kmsg.DeleteTopicsRequestTopic{{Topic: &m.topic}}
	response, err := request.RequestWith(context.Background(), admin)
	fail(err)
	fail(kerr.ErrorForCode(response.Topics[0].ErrorCode))
}
