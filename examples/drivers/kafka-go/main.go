// A driver for kafka-go, whose Writer has no idempotence and no transactions. In examples/drivers:
//
//	go build -o bin/ ./kafka-go && fencepost client -- bin/kafka-go
package main

import (
	"context"
	"errors"
	"sync"
	"time"

	"drivers/protocol"
	"github.com/segmentio/kafka-go"
	"github.com/segmentio/kafka-go/sasl"
	"github.com/segmentio/kafka-go/sasl/plain"
)

var job = protocol.ReadJob()

func main() {
	job.Start("kafka-go", "github.com/segmentio/kafka-go", "0.4.47", "idempotence", "transactions")
	var login sasl.Mechanism
	if job.User != "" {
		login = plain.Mechanism{Username: job.User, Password: job.Password}
	}
	switch job.Role {
	case "producer":
		produce(&kafka.Transport{TLS: job.TLS, SASL: login})
	case "consumer":
		for {
			consume(&kafka.Dialer{Timeout: job.Consumer.RequestTimeout.Duration(), TLS: job.TLS, SASLMechanism: login})
		}
	}
}

func produce(transport *kafka.Transport) {
	var unanswered sync.WaitGroup
	answer := func(messages []kafka.Message, err error) {
		for _, one := range messages {
			protocol.Sent(one.Key, one.Offset, err)
			unanswered.Done()
		}
	}
	writer := &kafka.Writer{Addr: kafka.TCP(job.Brokers...), Topic: job.Output, Transport: transport,
		RequiredAcks: kafka.RequireAll, Async: true, Completion: answer,
		BatchTimeout: max(time.Millisecond, job.Producer.Linger.Duration()),
		WriteTimeout: job.Producer.RequestTimeout.Duration(),
		Balancer:     kafka.BalancerFunc(func(one kafka.Message, _ ...int) int { return one.WriterData.(int) })}
	if job.Defaults {
		writer.BatchTimeout = 0
	} else if job.Producer.Compression == "gzip" {
		writer.Compression = kafka.Gzip
	}
	for {
		step := job.NextStep()
		for _, one := range step.Records {
			key, value := protocol.NewRecord(one.Partition, one.Size)
			message := kafka.Message{Key: key, Value: value, WriterData: int(one.Partition)}
			unanswered.Add(1)
			if err := writer.WriteMessages(step.Cancel.Context(), message); err != nil {
				answer([]kafka.Message{message}, err)
			}
		}
		if step.Wait {
			unanswered.Wait()
		}
		time.Sleep(step.Pause.Duration())
	}
}

func consume(dialer *kafka.Dialer) {
	settings := job.Consumer
	config := kafka.ReaderConfig{Brokers: job.Brokers, Dialer: dialer, GroupID: settings.Group, GroupTopics: job.Inputs,
		StartOffset: kafka.FirstOffset, MaxBytes: int(settings.FetchBytes), MaxWait: 500 * time.Millisecond,
		SessionTimeout: settings.SessionTimeout.Duration(), HeartbeatInterval: settings.Heartbeat.Duration(),
		RebalanceTimeout: settings.RebalanceTimeout.Duration(), JoinGroupBackoff: time.Second}
	if settings.AutoCommit {
		config.CommitInterval = settings.AutoCommitInterval.Duration()
	}
	if job.Defaults {
		config.MaxBytes, config.JoinGroupBackoff = 0, 0
	}
	reader := kafka.NewReader(config)
	for end := job.CloseTime(); time.Now().Before(end); {
		step := job.NextStep()
		messages := poll(step.Cancel.Context(), reader)
		for _, one := range messages {
			protocol.Record(one.Topic, int32(one.Partition), one.Offset, one.Key, one.Value)
		}
		if len(messages) > 0 && (step.Commit || settings.AutoCommit) {
			err := protocol.Call("CommitMessages",
				func() error { return reader.CommitMessages(step.Deadline.Context(), messages...) })
			// With a CommitInterval, the call only queues the offsets.
			if last := messages[len(messages)-1]; !settings.AutoCommit {
				protocol.Committed([]protocol.Fields{protocol.Place(last.Topic, int32(last.Partition), last.Offset+1)}, err)
			}
		}
		time.Sleep(step.Pause.Duration())
	}
	protocol.Call("Close", reader.Close)
}

// poll returns the messages that arrive within a short time.
func poll(ctx context.Context, reader *kafka.Reader) (messages []kafka.Message) {
	limited, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
	defer cancel()
	protocol.Call("FetchMessage", func() error {
		for {
			message, err := reader.FetchMessage(limited)
			if errors.Is(err, context.DeadlineExceeded) {
				return nil
			} else if err != nil {
				return err
			}
			messages = append(messages, message)
		}
	})
	return messages
}
