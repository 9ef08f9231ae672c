// A driver for sarama. In examples/drivers:
//
//	go build -o bin/ ./sarama && fencepost client -- bin/sarama
//
// `--client-property version=3.6.0` sets Config.Version.
package main

import (
	"context"
	"errors"
	"log"
	"sync"
	"time"

	"drivers/protocol"
	"github.com/IBM/sarama"
)

var job = protocol.ReadJob()

func main() {
	config := newConfig()
	// Old versions cannot pass the consumer's generation to a transaction.
	job.Start("sarama", "github.com/IBM/sarama", "1.42.1", "group_metadata", "commit_results")
	switch job.Role {
	case "producer":
		produce(config)
	case "consumer":
		for {
			ctx, cancel := context.WithDeadline(context.Background(), job.CloseTime())
			consume(ctx, config, handler{onBatch: report})
			cancel()
		}
	case "pipeline":
		copyRecords(config)
	}
}

func newConfig() *sarama.Config {
	c, producer, consumer := sarama.NewConfig(), job.Producer, job.Consumer
	if text := job.Take("version"); text != "" {
		var err error
		if c.Version, err = sarama.ParseKafkaVersion(text); err != nil {
			log.Fatal(err)
		}
	}
	c.Net.TLS.Enable, c.Net.TLS.Config = job.TLS != nil, job.TLS
	c.Net.SASL.Enable, c.Net.SASL.User, c.Net.SASL.Password = job.User != "", job.User, job.Password
	c.Net.DialTimeout, c.Net.ReadTimeout = producer.RequestTimeout.Duration(), consumer.RequestTimeout.Duration()
	c.Net.MaxOpenRequests, c.Producer.Idempotent, c.Producer.RequiredAcks = 1, true, sarama.WaitForAll
	c.Producer.Timeout = producer.RequestTimeout.Duration()
	c.Producer.Return.Successes, c.Producer.Partitioner = true, sarama.NewManualPartitioner
	if !job.Defaults {
		c.Producer.Retry.Max, c.Producer.Flush.Frequency = 1000, producer.Linger.Duration()
		c.Consumer.Fetch.Default = consumer.FetchBytes
	}
	if producer.Compression == "gzip" && !job.Defaults {
		c.Producer.Compression = sarama.CompressionGZIP
	}
	c.Consumer.Return.Errors, c.Consumer.IsolationLevel = true, sarama.ReadCommitted
	c.Consumer.Offsets.Initial = sarama.OffsetOldest
	c.Consumer.Offsets.AutoCommit.Enable = consumer.AutoCommit
	c.Consumer.Group.Session.Timeout = consumer.SessionTimeout.Duration()
	c.Consumer.Group.Heartbeat.Interval = consumer.Heartbeat.Duration()
	c.Consumer.Group.Rebalance.Timeout = consumer.RebalanceTimeout.Duration()
	return c
}

func produce(config *sarama.Config) {
	var producer sarama.AsyncProducer
	protocol.Retry("NewAsyncProducer", func() (err error) {
		producer, err = sarama.NewAsyncProducer(job.Brokers, config)
		return err
	})
	var unanswered sync.WaitGroup
	go func() {
		for {
			select {
			case message := <-producer.Successes():
				protocol.Sent(message.Metadata.([]byte), message.Offset, nil)
			case failure := <-producer.Errors():
				protocol.Sent(failure.Msg.Metadata.([]byte), -1, failure.Err)
			}
			unanswered.Done()
		}
	}()
	for {
		step := job.NextStep()
		for _, one := range step.Records {
			key, value := protocol.NewRecord(one.Partition, one.Size)
			unanswered.Add(1)
			producer.Input() <- &sarama.ProducerMessage{Topic: job.Output, Partition: one.Partition,
				Key: sarama.ByteEncoder(key), Value: sarama.ByteEncoder(value), Metadata: key}
		}
		if step.Wait {
			unanswered.Wait()
		}
		time.Sleep(step.Pause.Duration())
	}
}

// handler passes on the messages that a partition has ready, for one partition at a time.
type handler struct {
	onBatch   func(sarama.ConsumerGroupSession, []*sarama.ConsumerMessage)
	onCleanup func()
}

var turn sync.Mutex

func (handler) Setup(session sarama.ConsumerGroupSession) error {
	protocol.Rebalanced("partitions_assigned", session.Claims())
	return nil
}

func (h handler) Cleanup(session sarama.ConsumerGroupSession) error {
	protocol.Rebalanced("partitions_revoked", session.Claims())
	if h.onCleanup != nil {
		h.onCleanup()
	}
	return nil
}

func (h handler) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for {
		select {
		case first, isOpen := <-claim.Messages():
			if !isOpen {
				return nil
			}
			turn.Lock()
			batch := []*sarama.ConsumerMessage{first}
			for len(claim.Messages()) > 0 {
				batch = append(batch, <-claim.Messages())
			}
			h.onBatch(session, batch)
			turn.Unlock()
		case <-session.Context().Done():
			return nil
		}
	}
}

func consume(ctx context.Context, config *sarama.Config, h handler) {
	var group sarama.ConsumerGroup
	protocol.Retry("NewConsumerGroup", func() (err error) {
		group, err = sarama.NewConsumerGroup(job.Brokers, job.Consumer.Group, config)
		return err
	})
	go func() {
		for err := range group.Errors() {
			protocol.Error(err)
		}
	}()
	for ctx.Err() == nil {
		if protocol.CallEndless("Consume", func() error { return group.Consume(ctx, job.Inputs, h) }) != nil {
			time.Sleep(200 * time.Millisecond)
		}
	}
	protocol.Call("Close", group.Close)
}

// Commit has no result, so there is no offsets_committed.
func report(session sarama.ConsumerGroupSession, batch []*sarama.ConsumerMessage) {
	for _, one := range batch {
		protocol.Record(one.Topic, one.Partition, one.Offset, one.Key, one.Value)
		session.MarkMessage(one, "")
	}
	step := job.NextStep()
	if step.Commit && !job.Consumer.AutoCommit {
		protocol.Call("Commit", func() error { session.Commit(); return nil })
	}
	time.Sleep(step.Pause.Duration())
}

// The pipeline ends with its session, because only a new producer makes the committed offsets stable.
func copyRecords(config *sarama.Config) {
	config.Producer.Transaction.ID = job.Producer.TransactionalID
	config.Producer.Transaction.Timeout = job.Producer.TransactionTimeout.Duration()
	var producer sarama.SyncProducer
	protocol.Retry("NewSyncProducer", func() (err error) {
		producer, err = sarama.NewSyncProducer(job.Brokers, config)
		return err
	})
	consume(context.Background(), config, handler{
		onBatch: func(_ sarama.ConsumerGroupSession, batch []*sarama.ConsumerMessage) {
			for isCommitted := false; !isCommitted; {
				step := job.NextStep()
				isCommitted = transact(producer, batch, step)
				time.Sleep(step.Pause.Duration())
			}
		},
		onCleanup: func() { protocol.Must(errors.New("the session has ended")) },
	})
}

func transact(producer sarama.SyncProducer, batch []*sarama.ConsumerMessage, step protocol.Step) bool {
	var keys []string
	for _, one := range batch {
		keys = append(keys, string(one.Key))
	}
	name := protocol.Begun(keys)
	var outputs []*sarama.ProducerMessage
	for _, one := range batch {
		outputs = append(outputs, &sarama.ProducerMessage{Topic: job.Output, Partition: one.Partition,
			Key: sarama.ByteEncoder(one.Key), Value: sarama.StringEncoder(name)})
	}
	protocol.Must(protocol.Call("BeginTxn", producer.BeginTxn))
	err := protocol.Call("SendMessages", func() error { return producer.SendMessages(outputs) })
	if err == nil {
		err = producer.AddMessageToTxn(batch[len(batch)-1], job.Consumer.Group, nil)
	}
	if err == nil && step.Commit {
		err = protocol.Call("CommitTxn", producer.CommitTxn)
	}
	if producer.TxnStatus()&sarama.ProducerTxnFlagAbortableError == 0 {
		protocol.Must(err)
	}
	isCommitted := err == nil && step.Commit
	if !isCommitted {
		protocol.Must(protocol.Call("AbortTxn", producer.AbortTxn))
	}
	protocol.Ended(name, isCommitted)
	return isCommitted
}
