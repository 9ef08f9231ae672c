// Copies 200 records from one topic to another with franz-go, exactly once, and prints the copies.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const records = 200

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	seeds := kgo.SeedBrokers(strings.Split(os.Args[1], ",")...)
	fresh := kgo.MetadataMinAge(100 * time.Millisecond)
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	defer cancel()

	producer := must(kgo.NewClient(seeds, fresh, kgo.ProducerBatchCompression(kgo.ZstdCompression())))
	for number := range records {
		text := []byte(fmt.Sprint(number))
		must(producer.ProduceSync(ctx, &kgo.Record{Topic: "input", Key: text, Value: text}).First())
	}

	committed := kgo.FetchIsolationLevel(kgo.ReadCommitted())
	session := must(kgo.NewGroupTransactSession(seeds, fresh, committed, kgo.TransactionalID("copy"),
		kgo.ConsumerGroup("copy"), kgo.ConsumeTopics("input"), kgo.RequireStableFetchOffsets()))
	for copied := 0; copied < records; {
		polled := session.PollRecords(ctx, 20).Records()
		must(0, ctx.Err())
		must(0, session.Begin())
		promise := kgo.AbortingFirstErrPromise(session.Client())
		for _, record := range polled {
			session.Produce(ctx, &kgo.Record{Topic: "output", Key: record.Key, Value: record.Value}, promise.Promise())
		}
		if must(session.End(ctx, promise.Err() == nil)) {
			copied += len(polled)
		}
	}
	session.Close()

	reader := must(kgo.NewClient(seeds, fresh, committed, kgo.ConsumeTopics("output")))
	for read := 0; read < records; {
		for _, record := range reader.PollFetches(ctx).Records() {
			fmt.Println(string(record.Value))
			read++
		}
		must(0, ctx.Err())
	}
}
