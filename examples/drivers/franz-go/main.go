// A driver for franz-go. In examples/drivers:
//
//	go build -o bin/ ./franz-go && fencepost client -- bin/franz-go
package main

import (
	"context"
	"errors"
	"log"
	"time"

	"drivers/protocol"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
)

var (
	job = protocol.ReadJob()
	ctx = context.Background()
)

func main() {
	job.Start("franz-go", "github.com/twmb/franz-go", "1.15.0")
	switch job.Role {
	case "producer":
		produce(newClient(producerOptions()))
	case "consumer":
		for {
			consume(newClient(append(groupOptions(), commitOption(), kgo.BlockRebalanceOnPoll(),
				kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, topics map[string][]int32) {
					protocol.Rebalanced("partitions_assigned", topics)
				}))))
		}
	case "pipeline":
		session, err := kgo.NewGroupTransactSession(append(append(commonOptions(), producerOptions()...),
			append(groupOptions(), kgo.TransactionalID(job.Producer.TransactionalID),
				kgo.TransactionTimeout(job.Producer.TransactionTimeout.Duration()))...)...)
		if err != nil {
			log.Fatal(err)
		}
		copyRecords(session)
	}
}

func commonOptions() []kgo.Opt {
	options := []kgo.Opt{kgo.SeedBrokers(job.Brokers...),
		kgo.RequestTimeoutOverhead(job.Producer.RequestTimeout.Duration())}
	if !job.Defaults {
		options = append(options, kgo.MetadataMinAge(500*time.Millisecond))
	}
	if job.TLS != nil {
		options = append(options, kgo.DialTLSConfig(job.TLS))
	}
	if job.User != "" {
		options = append(options, kgo.SASL(plain.Auth{User: job.User, Pass: job.Password}.AsMechanism()))
	}
	return options
}

func producerOptions() []kgo.Opt {
	options := []kgo.Opt{kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProduceRequestTimeout(job.Producer.RequestTimeout.Duration())}
	if job.Defaults {
		return options
	}
	codec := kgo.NoCompression()
	if job.Producer.Compression == "gzip" {
		codec = kgo.GzipCompression()
	}
	return append(options, kgo.ProducerBatchCompression(codec), kgo.ProducerLinger(job.Producer.Linger.Duration()))
}

func groupOptions() []kgo.Opt {
	settings, balancer := job.Consumer, kgo.RangeBalancer()
	if job.Cooperative {
		balancer = kgo.CooperativeStickyBalancer()
	}
	return []kgo.Opt{kgo.ConsumerGroup(settings.Group), kgo.ConsumeTopics(job.Inputs...), kgo.Balancers(balancer),
		kgo.SessionTimeout(settings.SessionTimeout.Duration()), kgo.HeartbeatInterval(settings.Heartbeat.Duration()),
		kgo.RebalanceTimeout(settings.RebalanceTimeout.Duration()), kgo.FetchMaxWait(500 * time.Millisecond),
		kgo.FetchMaxPartitionBytes(settings.FetchBytes), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.RequireStableFetchOffsets()}
}

func commitOption() kgo.Opt {
	if job.Consumer.AutoCommit {
		return kgo.AutoCommitInterval(job.Consumer.AutoCommitInterval.Duration())
	}
	return kgo.DisableAutoCommit()
}

func newClient(options []kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(commonOptions(), options...)...)
	if err != nil {
		log.Fatal(err)
	}
	return client
}

func produce(client *kgo.Client) {
	for {
		step := job.NextStep()
		for _, one := range step.Records {
			key, value := protocol.NewRecord(one.Partition, one.Size)
			client.Produce(step.Cancel.Context(),
				&kgo.Record{Topic: job.Output, Partition: one.Partition, Key: key, Value: value},
				func(record *kgo.Record, err error) { protocol.Sent(key, record.Offset, err) })
		}
		if step.Wait {
			protocol.Call("Flush", func() error { return client.Flush(step.Deadline.Context()) })
		}
		time.Sleep(step.Pause.Duration())
	}
}

func poll(ctx context.Context, pollFetches func(context.Context) kgo.Fetches) (records []*kgo.Record) {
	limited, cancel := context.WithTimeout(ctx, 500*time.Millisecond)
	defer cancel()
	protocol.Call("PollFetches", func() error {
		fetches := pollFetches(limited)
		records = fetches.Records()
		if errors.Is(fetches.Err(), context.DeadlineExceeded) {
			return nil
		}
		return fetches.Err()
	})
	return records
}

func consume(client *kgo.Client) {
	for end := job.CloseTime(); time.Now().Before(end); {
		step := job.NextStep()
		records := poll(step.Cancel.Context(), client.PollFetches)
		var places []protocol.Fields
		for i, one := range records {
			protocol.Record(one.Topic, one.Partition, one.Offset, one.Key, one.Value)
			if i+1 == len(records) || records[i+1].Topic != one.Topic || records[i+1].Partition != one.Partition {
				places = append(places, protocol.Place(one.Topic, one.Partition, one.Offset+1))
			}
		}
		if len(records) > 0 && step.Commit && !job.Consumer.AutoCommit {
			commit(client, step, records, places)
		}
		client.AllowRebalance()
		time.Sleep(step.Pause.Duration())
	}
	protocol.Call("Close", func() error { client.CloseAllowingRebalance(); return nil })
}

func commit(client *kgo.Client, step protocol.Step, records []*kgo.Record, places []protocol.Fields) {
	ctx := step.Deadline.Context()
	switch step.CommitWith {
	case "async":
		client.CommitOffsets(ctx, client.UncommittedOffsets(), nil)
	case "position":
		protocol.Call("CommitUncommittedOffsets", func() error { return client.CommitUncommittedOffsets(ctx) })
	default:
		protocol.Committed(places,
			protocol.Call("CommitRecords", func() error { return client.CommitRecords(ctx, records...) }))
	}
}

// After an abort, the session goes back to the committed offsets by itself.
func copyRecords(session *kgo.GroupTransactSession) {
	for {
		records := poll(ctx, session.PollFetches)
		if len(records) == 0 {
			continue
		}
		var keys []string
		for _, one := range records {
			keys = append(keys, string(one.Key))
		}
		step, name := job.NextStep(), protocol.Begun(keys)
		protocol.Must(protocol.Call("Begin", session.Begin))
		first := kgo.AbortingFirstErrPromise(session.Client())
		for _, one := range records {
			session.Produce(ctx,
				&kgo.Record{Topic: job.Output, Partition: one.Partition, Key: one.Key, Value: []byte(name)}, first.Promise())
		}
		isCommitted := protocol.Call("Produce", first.Err) == nil && step.Commit
		protocol.Must(protocol.Call("End", func() (err error) {
			isCommitted, err = session.End(ctx, kgo.TransactionEndTry(isCommitted))
			return err
		}))
		protocol.Ended(name, isCommitted)
		time.Sleep(step.Pause.Duration())
	}
}
