// Package protocol is what the Go drivers share: their job, and the lines that they print.
// See docs/reference/client.md.
package protocol

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"runtime/debug"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Fields are those of a line, apart from its name.
type Fields map[string]any

// Millis is a time in milliseconds.
type Millis int

func (ms Millis) Duration() time.Duration { return time.Duration(ms) * time.Millisecond }

// Context returns one that is cancelled after this time; for 0, never.
func (ms Millis) Context() context.Context {
	if ms == 0 {
		return context.Background()
	}
	ctx, cancel := context.WithCancel(context.Background())
	time.AfterFunc(ms.Duration(), cancel)
	return ctx
}

// Step is one round of the driver's loop.
type Step struct {
	Records []struct {
		Partition int32
		Size      int
	}
	Wait, Commit bool
	Pause        Millis `json:"pause_ms"`
	Deadline     Millis `json:"deadline_ms"`
	Cancel       Millis `json:"cancel_ms"`
	CommitWith   string `json:"commit_with"`
}

// Job has the settings that the Go libraries can apply.
type Job struct {
	Role, Output string
	Inputs       []string
	Cooperative  bool
	Defaults     bool
	CloseAfter   Millis `json:"close_after_ms"`
	Steps        []Step
	Properties   map[string]string
	Producer     struct {
		TransactionalID    string `json:"transactional.id"`
		Compression        string `json:"compression.type"`
		Linger             Millis `json:"linger.ms"`
		RequestTimeout     Millis `json:"request.timeout.ms"`
		TransactionTimeout Millis `json:"transaction.timeout.ms"`
	}
	Consumer struct {
		Group              string `json:"group.id"`
		AutoCommit         bool   `json:"enable.auto.commit"`
		AutoCommitInterval Millis `json:"auto.commit.interval.ms"`
		FetchBytes         int32  `json:"max.partition.fetch.bytes"`
		RequestTimeout     Millis `json:"request.timeout.ms"`
		SessionTimeout     Millis `json:"session.timeout.ms"`
		Heartbeat          Millis `json:"heartbeat.interval.ms"`
		RebalanceTimeout   Millis `json:"max.poll.interval.ms"`
	}
	Brokers []string
	// TLS is nil for plain text, and User is empty without SASL/PLAIN.
	TLS            *tls.Config
	User, Password string
	steps          atomic.Int64
}

var (
	printing sync.Mutex
	names    atomic.Int64
	started  = time.Now().UnixMilli() % 10_000_000
)

// ReadJob reads the environment.
func ReadJob() *Job {
	job := &Job{Brokers: strings.Split(os.Getenv("KAFKA_BOOTSTRAP_SERVERS"), ",")}
	if err := json.Unmarshal([]byte(os.Getenv("FENCEPOST_JOB")), job); err != nil {
		log.Fatal("FENCEPOST_JOB has no job; start this driver with `fencepost client -- COMMAND`")
	}
	if strings.HasSuffix(strings.ToUpper(job.Take("security.protocol")), "SSL") {
		job.TLS = &tls.Config{}
	}
	if path := job.Take("ssl.ca.location"); path != "" && job.TLS != nil {
		certificates, err := os.ReadFile(path)
		if err != nil {
			log.Fatal(err)
		}
		job.TLS.RootCAs = x509.NewCertPool()
		job.TLS.RootCAs.AppendCertsFromPEM(certificates)
	}
	if path, key := job.Take("ssl.certificate.location"), job.Take("ssl.key.location"); path != "" && job.TLS != nil {
		certificate, err := tls.LoadX509KeyPair(path, key)
		if err != nil {
			log.Fatal(err)
		}
		job.TLS.Certificates = []tls.Certificate{certificate}
	}
	if mechanism := job.Take("sasl.mechanism"); mechanism != "" && mechanism != "PLAIN" {
		log.Fatal("sasl.mechanism: this driver has only PLAIN")
	}
	job.User, job.Password = job.Take("sasl.username"), job.Take("sasl.password")
	return job
}

// Take returns one of the user's properties, or "".
func (job *Job) Take(name string) string {
	defer delete(job.Properties, name)
	return job.Properties[name]
}

// Start prints the first line, and then `alive` each second. It exits if a property was not taken.
func (job *Job) Start(library, module, oldestVersion string, unsupported ...string) {
	debug.SetTraceback("crash") // a panic ends with SIGABRT
	for name := range job.Properties {
		log.Fatalf("%s: this driver does not know the property", name)
	}
	version := "unknown"
	if build, ok := debug.ReadBuildInfo(); ok {
		for _, dependency := range build.Deps {
			if dependency.Path == module {
				version = strings.TrimPrefix(dependency.Version, "v")
			}
		}
	}
	Say("startup_complete", Fields{
		"library": library, "version": version, "oldest_version": oldestVersion, "unsupported": unsupported})
	go func() {
		for range time.Tick(time.Second) {
			Say("alive", Fields{})
		}
	}()
}

// NextStep goes through the steps again and again.
func (job *Job) NextStep() Step { return job.Steps[int(job.steps.Add(1)-1)%len(job.Steps)] }

// CloseTime returns when a consumer that is created now has to be closed. The next gets twice as long.
func (job *Job) CloseTime() time.Time {
	if job.CloseAfter == 0 {
		return time.Now().AddDate(1, 0, 0)
	}
	end := time.Now().Add(job.CloseAfter.Duration())
	job.CloseAfter *= 2
	return end
}

// Say prints one line.
func Say(name string, fields Fields) {
	fields["name"] = name
	line, _ := json.Marshal(fields)
	printing.Lock()
	defer printing.Unlock()
	os.Stdout.Write(append(line, '\n'))
}

// Call reports a call that may block, and its end.
func Call(method string, call func() error) error {
	return reported(Fields{"method": method}, call)
}

// CallEndless is for a call that passes records to a callback, and need not return.
func CallEndless(method string, call func() error) error {
	return reported(Fields{"method": method, "endless": true}, call)
}

func reported(fields Fields, call func() error) error {
	Say("call", fields)
	err := call()
	if err != nil {
		fields["error"] = err.Error()
	}
	Say("return", fields)
	return err
}

// Retry repeats a call until it succeeds.
func Retry(method string, call func() error) {
	for Call(method, call) != nil {
		time.Sleep(500 * time.Millisecond)
	}
}

// Error reports an error that no call has returned.
func Error(err error) { Say("error", Fields{"message": err.Error()}) }

// Must ends a pipeline after an error. Fencepost starts it again.
func Must(err error) {
	if err != nil {
		Say("fatal_error", Fields{"message": err.Error()})
		time.Sleep(500 * time.Millisecond)
		os.Exit(75)
	}
}

func newName() string {
	return fmt.Sprintf("%s-%d-%d", os.Getenv("FENCEPOST_INSTANCE"), started, names.Add(1))
}

// NewRecord reports a record that is about to be sent, and returns its key and value.
func NewRecord(partition int32, size int) (key, value []byte) {
	name := newName()
	text := name + strings.Repeat(".", size)
	Say("producer_send", Fields{"key": name, "value": text, "partition": partition})
	return []byte(name), []byte(text)
}

// Sent reports the result of a send.
func Sent(key []byte, offset int64, err error) {
	if err != nil {
		Say("producer_send_error", Fields{"key": string(key), "message": err.Error()})
	} else {
		Say("producer_send_success", Fields{"key": string(key), "offset": offset})
	}
}

// Record reports a record that the consumer has returned.
func Record(topic string, partition int32, offset int64, key, value []byte) {
	Say("record_data", Fields{
		"topic": topic, "partition": partition, "offset": offset, "key": string(key), "value": string(value)})
}

// Place names a partition, with the offset that is committed for it.
func Place(topic string, partition int32, offset int64) Fields {
	return Fields{"topic": topic, "partition": partition, "offset": offset}
}

// Committed reports the result of a commit.
func Committed(places []Fields, err error) {
	Say("offsets_committed", Fields{"offsets": places, "success": err == nil})
}

// Rebalanced reports partitions_assigned or partitions_revoked.
func Rebalanced(name string, topics map[string][]int32) {
	partitions := []Fields{}
	for topic, numbers := range topics {
		for _, number := range numbers {
			partitions = append(partitions, Fields{"topic": topic, "partition": number})
		}
	}
	Say(name, Fields{"partitions": partitions})
}

// Begun reports a transaction that is about to copy these keys, and returns its name.
func Begun(keys []string) string {
	name := newName()
	Say("transaction_begun", Fields{"transaction": name, "keys": keys})
	return name
}

// Ended reports that the library has committed or aborted a transaction.
func Ended(name string, isCommitted bool) {
	if isCommitted {
		Say("transaction_committed", Fields{"transaction": name})
	} else {
		Say("transaction_aborted", Fields{"transaction": name})
	}
}
