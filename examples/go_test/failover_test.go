// Run it with `go test`, with `fencepost` on the PATH.
package failover

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

func TestOrdersSurviveTheDeathOfTheirLeader(t *testing.T) {
	password := rand.Text()
	t.Setenv("FENCEPOST_PASSWORD", password)
	cluster := StartCluster(t, "--topic", "orders", "--tls", "--user", "shop")

	authority, err := os.ReadFile(cluster.CAFile)
	check(t, err)
	trusted := x509.NewCertPool()
	trusted.AppendCertsFromPEM(authority)
	client, err := kgo.NewClient(
		kgo.SeedBrokers(strings.Split(cluster.BootstrapServers, ",")...),
		kgo.DialTLSConfig(&tls.Config{RootCAs: trusted}),
		kgo.SASL(scram.Auth{User: "shop", Pass: password}.AsSha256Mechanism()),
		kgo.ConsumerGroup("billing"),
		kgo.ConsumeTopics("orders"),
	)
	check(t, err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()

	var orders, read []string
	for number := range 20 {
		if number == 10 {
			cluster.Request("POST", "/faults", "kill leader orders-0 for 5s")
		}
		orders = append(orders, fmt.Sprint("order ", number))
		check(t, client.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: []byte(orders[number])}).FirstErr())
	}
	for len(read) < len(orders) {
		client.PollFetches(ctx).EachRecord(func(record *kgo.Record) { read = append(read, string(record.Value)) })
		check(t, ctx.Err())
	}
	check(t, client.CommitUncommittedOffsets(ctx))
	if !slices.Equal(orders, read) {
		t.Errorf("read %q", read)
	}
}
