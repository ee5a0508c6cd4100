// SPDX-License-Identifier: Apache-2.0

package main

import (
	"math"
	"testing"
	"time"
)

func TestQuantilesAreCloseToTheExactOnes(t *testing.T) {
	var halves [2]histogram
	if found := halves[0].quantile(.99); found != 0 {
		t.Errorf("an empty histogram gave %v", found)
	}
	var sorted []time.Duration
	for latency := time.Microsecond; latency < time.Minute; latency += latency / 100 {
		halves[len(sorted)%2].add(latency)
		sorted = append(sorted, latency)
	}
	halves[0].merge(&halves[1])
	for _, share := range []float64{0, .5, .99, 1} {
		found, exact := halves[0].quantile(share), quantile(sorted, share)
		if math.Abs(found/exact-1) > .002 {
			t.Errorf("quantile %v is %v instead of %v", share, found, exact)
		}
	}
}

func TestBucketsCountEveryLatency(t *testing.T) {
	var h histogram
	for _, latency := range []time.Duration{time.Second, time.Millisecond, time.Millisecond} {
		h.add(latency)
	}
	found := h.buckets()
	if len(found) != 2 || found[0] != [2]float64{h.quantile(0), 2} ||
		found[1] != [2]float64{h.quantile(1), 1} {
		t.Errorf("the buckets are %v", found)
	}
}
