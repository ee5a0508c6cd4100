// SPDX-License-Identifier: Apache-2.0

// Minimal clients of three queues, so that none of them is slowed by its library.

package main

import (
	"fmt"
	"io"
	"net/http"
	"strings"
)

// httpQueue is a queue of Esker, whose group has the name of its topic.
type httpQueue struct {
	lineConn
	lease        string
	hasPlainAcks bool // The previous release, which a regression's run compares, has no field ack.
}

func openHTTP(conn lineConn) *httpQueue {
	q := &httpQueue{lineConn: conn}
	_, refusal := q.attempt("POST", "/groups/absent/take", `{"topic":"absent","ack":[]}`)
	q.hasPlainAcks = strings.Contains(refusal, "unknown field")
	return q
}

func (q *httpQueue) attempt(method, path, body string) (int, string) {
	q.send("%s %s HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n"+
		"Content-Length: %d\r\n\r\n%s", method, path, len(body), body)
	fail(q.Flush())
	response, err := http.ReadResponse(q.Reader, nil)
	fail(err)
	text, err := io.ReadAll(response.Body)
	fail(err)
	return response.StatusCode, string(text)
}

func (q *httpQueue) call(method, path, body string) string {
	status, text := q.attempt(method, path, body)
	if status >= 300 || strings.Contains(text, `"error":`) {
		fail(fmt.Errorf("%s: %s", path, text))
	}
	return text
}

func textField(object, name string) string {
	_, rest, _ := strings.Cut(object, `"`+name+`":"`)
	text, _, _ := strings.Cut(rest, `"`)
	return text
}

func (q *httpQueue) create() {
	q.call("POST", "/topics", `{"name":"`+q.topic+`","partitions":1}`)
}

func (q *httpQueue) add(values []string) {
	records := `{"value":"` + strings.Join(values, `"},{"value":"`) + `"}`
	q.call("POST", "/topics/"+q.topic+"/produce", `{"records":[`+records+`]}`)
}

func (q *httpQueue) exchange() string {
	ack := ""
	if q.lease != "" && q.hasPlainAcks {
		q.call("POST", "/groups/"+q.topic+"/ack", `{"lease":"`+q.lease+`"}`)
	} else if q.lease != "" {
		ack = `,"ack":"` + q.lease + `"`
	}
	taken := q.call("POST", "/groups/"+q.topic+"/take", `{"topic":"`+q.topic+`"`+ack+`}`)
	q.lease = textField(taken, "lease")
	return textField(taken, "value")
}

// redisQueue is a stream with a consumer group of the same name.
type redisQueue struct {
	lineConn
	worker, held string
}

func (q *redisQueue) command(words ...string) {
	q.send("*%d\r\n", len(words))
	for _, word := range words {
		q.send("$%d\r\n%s\r\n", len(word), word)
	}
}

// reply returns the texts and numbers of a reply, without its nesting.
func (q *redisQueue) reply() (texts []string) {
	line := q.line()
	switch kind, rest := line[0], line[1:]; {
	case kind == '-':
		fail(fmt.Errorf("redis: %s", rest))
	case kind == '*':
		for range number(rest) {
			texts = append(texts, q.reply()...)
		}
	case kind == '$':
		texts = append(texts, strings.TrimSpace(q.block(number(rest)+2)))
	default:
		texts = append(texts, rest)
	}
	return texts
}

func (q *redisQueue) create() {
	q.command("XGROUP", "CREATE", q.topic, q.topic, "0", "MKSTREAM")
	q.reply()
}

func (q *redisQueue) add(values []string) {
	for _, value := range values {
		q.command("XADD", q.topic, "*", "value", value)
	}
	for range values {
		q.reply()
	}
}

func (q *redisQueue) exchange() string {
	if q.held != "" {
		q.command("XACK", q.topic, q.topic, q.held)
	}
	q.command("XREADGROUP", "GROUP", q.topic, q.worker, "COUNT", "1", "STREAMS", q.topic, ">")
	if q.held != "" && q.reply()[0] != "1" {
		fail(fmt.Errorf("redis did not acknowledge %s", q.held))
	}
	taken := q.reply() // the stream, the id, the field and the value
	if len(taken) == 0 {
		return ""
	}
	q.held = taken[1]
	return taken[3]
}

// natsQueue is a work queue of JetStream with one durable consumer.
type natsQueue struct {
	lineConn
	inbox, held string
}

func openNats(conn lineConn, connection int) *natsQueue {
	q := &natsQueue{lineConn: conn, inbox: fmt.Sprintf("inbox.%s.%d", conn.topic, connection)}
	q.send("CONNECT {\"verbose\":false,\"headers\":true}\r\nSUB %s 1\r\n", q.inbox)
	return q
}

func (q *natsQueue) request(subject, body string) {
	q.send("PUB %s %s %d\r\n%s\r\n", subject, q.inbox, len(body), body)
}

// message returns the body of the next message, and the subject for its acknowledgement, if any.
func (q *natsQueue) message() (body, ackSubject string) {
	for {
		switch words := strings.Fields(q.line()); words[0] {
		case "PING":
			q.send("PONG\r\n")
		case "-ERR":
			fail(fmt.Errorf("nats: %s", words))
		case "MSG", "HMSG":
			body = strings.TrimSpace(q.block(number(words[len(words)-1]) + 2))
			if strings.Contains(body, `"error":`) {
				fail(fmt.Errorf("nats: %s", body))
			}
			if strings.HasPrefix(words[3], "$JS.ACK.") {
				ackSubject = words[3]
			}
			return body, ackSubject
		}
	}
}

func (q *natsQueue) create() {
	q.request("$JS.API.STREAM.CREATE."+q.topic,
		`{"name":"`+q.topic+`","retention":"workqueue","storage":"file"}`)
	q.message()
	q.request("$JS.API.CONSUMER.DURABLE.CREATE."+q.topic+".workers",
		`{"stream_name":"`+q.topic+`","config":{"durable_name":"workers","ack_policy":"explicit"}}`)
	q.message()
}

func (q *natsQueue) add(values []string) {
	for _, value := range values {
		q.request(q.topic, value)
	}
	for range values {
		q.message()
	}
}

func (q *natsQueue) exchange() (value string) {
	replies := 1
	if q.held != "" {
		q.request(q.held, "+ACK")
		replies++
	}
	q.request("$JS.API.CONSUMER.MSG.NEXT."+q.topic+".workers", `{"batch":1,"no_wait":true}`)
	for range replies {
		if body, ackSubject := q.message(); ackSubject != "" {
			value, q.held = body, ackSubject
		}
	}
	return value
}
