// SPDX-License-Identifier: Apache-2.0

// Reads what processes and disks have used from the kernel's counters.

package main

import (
	"os"
	"strconv"
	"strings"
)

const (
	ticksPerSecond = 100 // USER_HZ, the unit of CPU time in /proc
	sectorBytes    = 512
)

// sumFields adds up some fields of a file. The fields count from 0, after any name in parentheses.
func sumFields(path string, indexes ...int) (sum float64) {
	text, err := os.ReadFile(path)
	fail(err)
	fields := strings.Fields(string(text[strings.LastIndexByte(string(text), ')')+1:]))
	for _, index := range indexes {
		value, err := strconv.ParseFloat(fields[index], 64)
		fail(err)
		sum += value
	}
	return sum
}

// cpuSeconds returns the user and system time that the processes have used so far.
func cpuSeconds(pids string) (seconds float64) {
	for _, pid := range commaList(pids) {
		seconds += sumFields("/proc/"+pid+"/stat", 11, 12) / ticksPerSecond
	}
	return seconds
}

func residentBytes(pids string) (bytes float64) {
	for _, pid := range commaList(pids) {
		bytes += sumFields("/proc/"+pid+"/statm", 1) * float64(os.Getpagesize())
	}
	return bytes
}

// deviceCounts returns the number of a disk's writes and flushes so far, and the bytes written.
func deviceCounts(path string) (requests, bytes float64) {
	if path == "" {
		return 0, 0
	}
	return sumFields(path, 4, 15), sumFields(path, 6) * sectorBytes
}
