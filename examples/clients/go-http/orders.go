// SPDX-License-Identifier: Apache-2.0
// Writes two records, and reads them as a consumer group, over HTTP.
// For binary keys and values, declare them as `[]byte`, which `encoding/json` writes as base64.
// Then add `"encoding": "base64"` to the produce request's body and `encoding=base64` to the
// consume request's URL.
package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
)

type object = map[string]any

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func call(path string, body object, tolerated int) []byte {
	server, method, data := os.Getenv("ESK_SERVER"), "GET", []byte{}
	if server == "" {
		server = "http://127.0.0.1:9000"
	}
	if body != nil {
		method, data = "POST", must(json.Marshal(body))
	}
	request := must(http.NewRequest(method, server+path, bytes.NewReader(data)))
	request.Header.Set("Authorization", "Bearer "+os.Getenv("ESK_KEY"))
	response := must(http.DefaultClient.Do(request))
	defer response.Body.Close()
	text := must(io.ReadAll(response.Body))
	if response.StatusCode >= 300 && response.StatusCode != tolerated {
		log.Fatalf("%d: %s", response.StatusCode, text)
	}
	return text
}

func main() {
	call("/topics", object{"name": "orders"}, 409) // 409: the topic exists
	call("/topics/orders/produce", object{"records": []object{
		{"key": "user-1", "value": "checkout"}, {"key": "user-2", "value": "café"},
	}}, 0)

	var page struct {
		Records []struct {
			Offset     int64
			Key, Value string
		}
		NextOffset int64 `json:"next_offset"`
	}
	text := call("/groups/billing/consume?topic=orders&partition=0&wait_ms=10000", nil, 0)
	if err := json.Unmarshal(text, &page); err != nil {
		log.Fatal(err)
	}
	for _, record := range page.Records {
		fmt.Println(record.Offset, record.Key, record.Value)
	}
	call("/groups/billing/commit", object{"topic": "orders", "partition": 0, "offset": page.NextOffset}, 0)
}
