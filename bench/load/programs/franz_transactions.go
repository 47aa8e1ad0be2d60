// Commits transactions of one record each through franz-go for a given time, and prints one JSON object.
//
// usage: franz_transactions rate|latency --port n --topic name [--producers 1] [--duration 3s]
//
// rate: producer i writes to partition i, and starts its next transaction when the previous one is committed.
// latency: one producer measures the time from the start of its commit until a read_committed consumer has the record.
//
// The program fails unless the broker uses transaction version 2 and the consumer gets each committed record once.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

var (
	port      = flag.Int("port", 9092, "")
	topic     = flag.String("topic", "transactions", "an empty topic with one partition per producer")
	producers = flag.Int("producers", 1, "")
	duration  = flag.Duration("duration", 3*time.Second, "")
	value     = make([]byte, 100)
	ctx       context.Context
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func connect(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(fmt.Sprintf("127.0.0.1:%d", *port)))...)
	check(err)
	return client
}

func newConsumer() *kgo.Client {
	return connect(kgo.ConsumeTopics(*topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
}

type producer struct {
	client    *kgo.Client
	partition int32
	epoch     int16
}

// The first transaction connects and gets a producer id, so it is not measured.
func newProducer(partition int) *producer {
	client := connect(kgo.TransactionalID(fmt.Sprintf("%s-%d", *topic, partition)), kgo.DefaultProduceTopic(*topic),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ConcurrentTransactionsBackoff(time.Millisecond))
	p := &producer{client: client, partition: int32(partition), epoch: -1}
	p.write()
	p.commit()
	return p
}

func (p *producer) write() {
	check(p.client.BeginTransaction())
	record := &kgo.Record{Value: value, Partition: p.partition}
	check(p.client.ProduceSync(ctx, record).FirstErr())
	if record.ProducerEpoch == p.epoch {
		log.Fatal("the producer epoch did not change, so transaction version 2 is not in use")
	}
	p.epoch = record.ProducerEpoch
}

func (p *producer) commit() {
	check(p.client.EndTransaction(ctx, kgo.TryCommit))
}

func consume(consumer *kgo.Client, records int) {
	for records > 0 {
		fetches := consumer.PollFetches(ctx)
		check(fetches.Err())
		records -= fetches.NumRecords()
	}
	if records < 0 {
		log.Fatal("the consumer got more records than were committed")
	}
}

func rate() {
	var all []*producer
	for partition := range *producers {
		all = append(all, newProducer(partition))
	}
	var committed atomic.Int64
	var running sync.WaitGroup
	started := time.Now()
	for _, p := range all {
		running.Go(func() {
			for time.Since(started) < *duration {
				p.write()
				p.commit()
				committed.Add(1)
			}
		})
	}
	running.Wait()
	elapsed := time.Since(started)
	consume(newConsumer(), int(committed.Load())+len(all))
	fmt.Printf(`{"transactions": %d, "wall_ns": %d}`+"\n", committed.Load(), elapsed.Nanoseconds())
}

func latency() {
	p, consumer := newProducer(0), newConsumer()
	consume(consumer, 1)
	arrivals := make(chan time.Time, 1)
	go func() {
		for {
			consume(consumer, 1)
			arrivals <- time.Now()
		}
	}()
	var samples []time.Duration
	for started := time.Now(); time.Since(started) < *duration; {
		// The pause lets the broker finish the previous transaction, and the consumer send its next fetch.
		time.Sleep(time.Millisecond)
		p.write()
		committing := time.Now()
		p.commit()
		sample := (<-arrivals).Sub(committing)
		if sample < 0 {
			log.Fatal("the consumer got a record before its commit")
		}
		samples = append(samples, sample)
	}
	slices.Sort(samples)
	fmt.Printf(`{"transactions": %d, "p50_ns": %d, "p99_ns": %d}`+"\n", len(samples), samples[len(samples)/2],
		samples[len(samples)*99/100])
}

func main() {
	modes := map[string]func(){"rate": rate, "latency": latency}
	if len(os.Args) < 2 || modes[os.Args[1]] == nil {
		log.Fatal("the mode is rate or latency")
	}
	check(flag.CommandLine.Parse(os.Args[2:]))
	var cancel context.CancelFunc
	ctx, cancel = context.WithTimeout(context.Background(), *duration+time.Minute)
	defer cancel()
	modes[os.Args[1]]()
}
