// Turns orders into invoices at least once. It exits after an error; with CARELESS it ignores a failed write.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/twmb/franz-go/pkg/kgo"
)

func invoicesOf(orders []*kgo.Record) (invoices []*kgo.Record) {
	for _, record := range orders {
		var order struct{ ID int64 }
		if json.Unmarshal(record.Value, &order) == nil {
			value := fmt.Appendf(nil, `{"order": %d}`, order.ID)
			invoices = append(invoices, &kgo.Record{Topic: "invoices", Key: record.Key, Value: value})
		}
	}
	return invoices
}

func serve(running context.Context) error {
	client, err := kgo.NewClient(
		kgo.SeedBrokers(strings.Split(os.Getenv("KAFKA_BOOTSTRAP_SERVERS"), ",")...),
		kgo.ConsumerGroup("billing"),
		kgo.ConsumeTopics("orders"),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.DisableAutoCommit(),
		kgo.BlockRebalanceOnPoll(),
	)
	if err != nil {
		return err
	}
	defer client.CloseAllowingRebalance()
	for {
		fetches := client.PollFetches(running)
		if running.Err() != nil {
			return nil
		}
		fetches.EachError(func(_ string, _ int32, err error) { log.Print(err) })
		orders := fetches.Records()
		err := client.ProduceSync(context.Background(), invoicesOf(orders)...).FirstErr()
		if err != nil && os.Getenv("CARELESS") == "" {
			return err
		}
		if err := client.CommitRecords(context.Background(), orders...); err != nil {
			return err
		}
		client.AllowRebalance()
	}
}

func main() {
	running, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	if err := serve(running); err != nil {
		log.Fatal(err)
	}
}
