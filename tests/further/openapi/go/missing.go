// SPDX-License-Identifier: Apache-2.0

//go:build !generated

// This program stands in for session.go, which compiles only beside the generated client.
package main

import "log"

func main() {
	log.Fatal("run tests/further/generated_clients_test.py, which generates the client first")
}
