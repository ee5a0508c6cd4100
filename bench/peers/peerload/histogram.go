// SPDX-License-Identifier: Apache-2.0

package main

import (
	"math/bits"
	"time"
)

const precisionBits = 9 // A bucket is at most 0.4 % wide.

// histogram counts latencies in constant memory. It keeps the leading bits of each.
type histogram struct {
	counts [64 << precisionBits]uint64
	total  uint64
}

func (h *histogram) add(latency time.Duration) {
	nanoseconds := uint64(max(latency, 0))
	shift := max(bits.Len64(nanoseconds)-precisionBits, 0)
	h.counts[shift<<precisionBits|int(nanoseconds>>shift)]++
	h.total++
}

func (h *histogram) merge(other *histogram) {
	for bucket, count := range &other.counts {
		h.counts[bucket] += count
	}
	h.total += other.total
}

// quantile returns the middle of a bucket in milliseconds, or 0 if the histogram is empty.
func (h *histogram) quantile(share float64) float64 {
	rank, seen := min(uint64(share*float64(h.total)), h.total-1), uint64(0)
	for bucket, count := range &h.counts {
		if seen += count; seen > rank {
			return middle(bucket)
		}
	}
	return 0
}

func middle(bucket int) (milliseconds float64) {
	leading, shift := bucket&(1<<precisionBits-1), bucket>>precisionBits
	return (float64(leading) + .5) * float64(uint64(1)<<shift) / 1e6
}

// buckets has the middle and the count of each bucket in use, so that rounds can be merged.
type buckets [][2]float64

func (h *histogram) buckets() (used buckets) {
	for bucket, count := range &h.counts {
		if count > 0 {
			used = append(used, [2]float64{middle(bucket), float64(count)})
		}
	}
	return used
}
