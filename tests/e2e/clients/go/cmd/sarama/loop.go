package main

import (
	"bytes"
	"context"
	"log"
	"sync"
	"time"

	"github.com/IBM/sarama"

	"pelton/tests/e2e/clients/go/jobs"
)

// transformer serves all claims with one producer, one transaction at a time.
type transformer struct {
	name     string
	producer sarama.SyncProducer
	mutex    sync.Mutex
}

func loop(l jobs.Loop) {
	c := config(jobs.Job{})
	c.Net.MaxOpenRequests = 1
	c.Metadata.Retry.Max = 1000
	c.Producer.Idempotent = true
	c.Producer.RequiredAcks = sarama.WaitForAll
	c.Producer.Return.Successes = true
	c.Producer.Partitioner = sarama.NewManualPartitioner
	c.Producer.Transaction.ID = l.Name
	c.Producer.Transaction.Timeout = 10 * time.Minute
	c.Producer.Transaction.Retry.Max = 1000
	c.Consumer.IsolationLevel = sarama.ReadCommitted
	c.Consumer.Offsets.Initial = sarama.OffsetOldest
	c.Consumer.Offsets.AutoCommit.Enable = false
	c.Consumer.MaxWaitTime = 100 * time.Millisecond
	c.Consumer.Retry.Backoff = 100 * time.Millisecond
	c.Consumer.Group.Session.Timeout = 3 * time.Second
	c.Consumer.Group.Heartbeat.Interval = 200 * time.Millisecond
	c.Consumer.Group.Rebalance.Retry.Backoff = 100 * time.Millisecond
	producer, err := sarama.NewSyncProducer([]string{l.Bootstrap}, c)
	jobs.Check(err)
	group, err := sarama.NewConsumerGroup([]string{l.Bootstrap}, l.Name, c)
	jobs.Check(err)
	handler := &transformer{name: l.Name, producer: producer}
	for {
		if err := group.Consume(context.Background(), []string{l.Name + "-in"}, handler); err != nil {
			log.Print(err)
			time.Sleep(100 * time.Millisecond)
		}
	}
}

func (*transformer) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (*transformer) Cleanup(sarama.ConsumerGroupSession) error { return nil }

// ConsumeClaim returns after an error. That ends the session, and the next one starts at the committed offsets.
func (t *transformer) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for first := range claim.Messages() {
		messages := []*sarama.ConsumerMessage{first}
		for len(messages) < 5 && len(claim.Messages()) > 0 {
			messages = append(messages, <-claim.Messages())
		}
		for committed := false; !committed; {
			var err error
			if committed, err = t.transact(session, messages); err != nil {
				log.Print(err)
				return nil
			}
		}
	}
	return nil
}

func (t *transformer) transact(session sarama.ConsumerGroupSession, messages []*sarama.ConsumerMessage) (bool, error) {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	var results []*sarama.ProducerMessage
	for _, m := range messages {
		results = append(results, &sarama.ProducerMessage{
			Topic: t.name + "-out", Partition: m.Partition, Value: sarama.ByteEncoder(bytes.ToUpper(m.Value))})
	}
	jobs.Check(t.producer.BeginTxn())
	err := t.producer.SendMessages(results)
	if err == nil {
		metadata := sarama.NewConsumerGroupMetadataFromSession(session, t.name, nil)
		err = t.producer.AddMessageToTxnWithGroupMetadata(messages[len(messages)-1], metadata, nil)
	}
	if err == nil && jobs.ShouldCommit() {
		if err = t.producer.CommitTxn(); err == nil {
			return true, nil
		}
	}
	if err != nil {
		log.Print(err)
	}
	jobs.Check(t.producer.AbortTxn())
	return false, err
}
