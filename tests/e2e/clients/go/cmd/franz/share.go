package main

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"

	"pelton/tests/e2e/clients/go/jobs"
)

// share consumes in a share group until it has finished Count records. It rejects the value "reject", releases the
// first delivery of the value "release", and accepts the rest. It returns the number of deliveries.
func share(ctx context.Context, bootstrap string, j jobs.Job) int {
	client, err := newClient(bootstrap, j, kgo.ShareGroup(j.Group), kgo.ConsumeTopics(j.Topics...),
		kgo.ShareMaxRecords(7), kgo.ShareMaxRecordsStrict(),
		kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) { jobs.Check(results.Error()) }))
	jobs.Check(err)
	defer client.Close()
	deliveries := 0
	for finished := 0; finished < j.Count; {
		fetches := client.PollFetches(ctx)
		jobs.Check(fetches.Err())
		for _, record := range fetches.Records() {
			deliveries++
			status := kgo.AckAccept
			if string(record.Value) == "reject" {
				status = kgo.AckReject
			} else if string(record.Value) == "release" && record.DeliveryCount() == 1 {
				status = kgo.AckRelease
			}
			if status != kgo.AckRelease {
				finished++
			}
			record.Ack(status)
		}
		jobs.Check(client.FlushAcks(ctx))
	}
	return deliveries
}
