// SPDX-License-Identifier: Apache-2.0

// The drivers for Go's clients: the client's name, then the command line of ../../clients.py.
package main

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"log"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
)

type job struct {
	address, action, topic, argument string
	tls                              *tls.Config
	mechanism, user, secret          string
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

// Each is a key and a value.
func readPairs() [][]string {
	return slices.Collect(slices.Chunk(strings.Fields(string(must(io.ReadAll(os.Stdin)))), 2))
}

func printRecord(fields ...any) {
	fmt.Printf("%d %d %d %s %s %s=%s\n", fields...)
}

// Sends one number in each interval, without waiting for the earlier ones.
func trickle(j job, send func(number []byte) error) {
	for number := 0; ; number++ {
		go func() {
			if err := send([]byte(strconv.Itoa(number))); err != nil {
				fmt.Printf("%d %q\n", number, err)
			} else {
				fmt.Println(number, "sent")
			}
		}()
		time.Sleep(must(time.ParseDuration(j.argument + "ms")))
	}
}

func (j job) addresses() []string {
	return strings.Split(j.address, ",")
}

func main() {
	words := os.Args[2:]
	j := job{address: words[0], action: words[1], topic: words[2], argument: words[3]}
	if len(words) > 4 {
		j.tls = &tls.Config{RootCAs: x509.NewCertPool()}
		j.tls.RootCAs.AppendCertsFromPEM(must(os.ReadFile(words[4])))
		j.mechanism, j.user, j.secret = words[5], words[6], words[7]
	}
	if j.action == "applications" {
		map[string]func(job){"franz-go": runFranzApplications, "sarama": runSaramaApplications}[os.Args[1]](j)
		return
	}
	if j.action == "transact" {
		map[string]func(job){"franz-go": transactWithFranz, "sarama": transactWithSarama}[os.Args[1]](j)
		return
	}
	map[string]func(job){"franz-go": runFranz, "sarama": runSarama, "kafka-go": runKafkaGo}[os.Args[1]](j)
}
