// Runs the loads of client_harness.h through franz-go, which is idempotent by default.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

var value = []byte(strings.Repeat("x", 100))

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func cpuNs() int64 {
	var usage syscall.Rusage
	check(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return usage.Utime.Nano() + usage.Stime.Nano()
}

// Records are reused, as in franz-go's own benchmark, which spares the garbage collector.
var pool = sync.Pool{New: func() any { return new(kgo.Record) }}

func produce(client *kgo.Client, records int) int64 {
	var acknowledged atomic.Int64
	done := func(record *kgo.Record, err error) {
		check(err)
		pool.Put(record)
		acknowledged.Add(1)
	}
	for range records {
		record := pool.Get().(*kgo.Record)
		*record = kgo.Record{Value: value}
		client.Produce(context.Background(), record, done)
	}
	check(client.Flush(context.Background()))
	return acknowledged.Load()
}

func roundTrips(client *kgo.Client, records int) []int64 {
	samples := make([]int64, records)
	for i := range samples {
		sent := time.Now()
		check(client.ProduceSync(context.Background(), &kgo.Record{Value: value}).FirstErr())
		samples[i] = time.Since(sent).Nanoseconds()
	}
	slices.Sort(samples)
	return samples
}

// With these pools, the consumer reuses its records and its buffers for decompression.
type fetchPools struct{ records, bytes sync.Pool }

func (pools *fetchPools) GetRecords(count int) []kgo.Record {
	records, _ := pools.records.Get().([]kgo.Record)
	return slices.Grow(records[:0], count)
}

func (pools *fetchPools) GetDecompressBytes(compressed []byte, _ kgo.CompressionCodecType) []byte {
	bytes, _ := pools.bytes.Get().([]byte)
	return slices.Grow(bytes[:0], 3*len(compressed))
}

func (pools *fetchPools) PutRecords(records []kgo.Record) { pools.records.Put(records) }
func (pools *fetchPools) PutDecompressBytes(bytes []byte) { pools.bytes.Put(bytes) }

// franz-go checks CRCs by default.
func consume(port int, topic string, records int64) {
	deadline, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	cpu, started := cpuNs(), time.Now()
	client, err := kgo.NewClient(kgo.SeedBrokers(fmt.Sprintf("127.0.0.1:%d", port)), kgo.ConsumeTopics(topic),
		kgo.FetchMaxPartitionBytes(1<<20), kgo.WithPools(new(fetchPools)))
	check(err)
	defer client.Close()
	var next int64
	for next < records {
		fetches := client.PollFetches(deadline)
		check(fetches.Err())
		fetches.EachRecord(func(record *kgo.Record) {
			if record.Offset != next || len(record.Value) != len(value) {
				log.Fatal("a record is wrong")
			}
			next++
			record.Recycle()
		})
	}
	printCost(next, cpu, started)
}

func printCost(records, cpu int64, started time.Time) {
	fmt.Printf(`{"records": %d, "cpu_ns": %d, "wall_ns": %d}`+"\n", records, cpuNs()-cpu,
		time.Since(started).Nanoseconds())
}

func main() {
	if len(os.Args) < 2 || !slices.Contains([]string{"produce", "latency", "consume"}, os.Args[1]) {
		log.Fatal("the mode is produce, latency or consume")
	}
	port := flag.Int("port", 9092, "")
	topic := flag.String("topic", "clients", "")
	records := flag.Int("records", 1, "")
	warmUp := flag.Int("warm-up", 0, "")
	check(flag.CommandLine.Parse(os.Args[2:]))
	if os.Args[1] == "consume" {
		consume(*port, *topic, int64(*records))
		return
	}
	latency, linger := os.Args[1] == "latency", 5*time.Millisecond
	if latency {
		linger = 0
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(fmt.Sprintf("127.0.0.1:%d", *port)), kgo.DefaultProduceTopic(*topic),
		kgo.ProducerLinger(linger), kgo.ProducerBatchMaxBytes(128<<10), kgo.ProducerBatchCompression(kgo.NoCompression()))
	check(err)
	defer client.Close()
	if latency {
		roundTrips(client, *warmUp)
		samples := roundTrips(client, *records)
		fmt.Printf(`{"records": %d, "p50_ns": %d, "p99_ns": %d}`+"\n", len(samples), samples[len(samples)/2],
			samples[len(samples)*99/100])
		return
	}
	produce(client, *warmUp)
	cpu, started := cpuNs(), time.Now()
	printCost(produce(client, *records), cpu, started)
}
