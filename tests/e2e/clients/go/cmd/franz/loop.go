package main

import (
	"bytes"
	"context"
	"log"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"pelton/tests/e2e/clients/go/jobs"
)

func loop(l jobs.Loop) {
	options := []kgo.Opt{
		kgo.SeedBrokers(l.Bootstrap), kgo.TransactionalID(l.Name), kgo.TransactionTimeout(10 * time.Minute),
		kgo.ConsumerGroup(l.Name), kgo.ConsumeTopics(l.Name + "-in"), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.SessionTimeout(3 * time.Second), kgo.HeartbeatInterval(200 * time.Millisecond),
		kgo.FetchMaxWait(100 * time.Millisecond), kgo.MetadataMinAge(100 * time.Millisecond),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.RequestRetries(1000), kgo.RetryTimeout(2 * time.Minute),
		kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }),
		kgo.WithLogger(kgo.BasicLogger(log.Writer(), kgo.LogLevelWarn, nil)),
	}
	if l.Protocol == "consumer" {
		options = append(options, kgo.ServerSideBalancer())
	}
	session, err := kgo.NewGroupTransactSession(options...)
	jobs.Check(err)
	ctx := context.Background()
	// This fences the previous process, whose pending offsets would block the consumer.
	_, _, err = session.Client().ProducerID(ctx)
	jobs.Check(err)
	for {
		fetches := session.PollRecords(ctx, 5)
		fetches.EachError(func(_ string, _ int32, err error) { log.Print(err) })
		if fetches.NumRecords() == 0 {
			continue
		}
		var results []*kgo.Record
		for _, r := range fetches.Records() {
			results = append(results,
				&kgo.Record{Topic: l.Name + "-out", Partition: r.Partition, Value: bytes.ToUpper(r.Value)})
		}
		jobs.Check(session.Begin())
		produced := session.ProduceSync(ctx, results...).FirstErr()
		if produced != nil {
			log.Print(produced)
		}
		// After an abort, the session rewinds to the committed offsets.
		if _, err := session.End(ctx, kgo.TransactionEndTry(produced == nil && jobs.ShouldCommit())); err != nil {
			log.Print(err)
			_, err = session.End(ctx, kgo.TryAbort)
			jobs.Check(err)
		}
	}
}
