package main

import (
	"github.com/IBM/sarama"
	"github.com/xdg-go/scram"

	"pelton/tests/e2e/clients/go/jobs"
)

var scramHashes = map[string]scram.HashGeneratorFcn{"SCRAM-SHA-256": scram.SHA256, "SCRAM-SHA-512": scram.SHA512}

func enableSASL(c *sarama.Config, login jobs.Login) {
	c.Net.SASL.Enable = true
	c.Net.SASL.Mechanism = sarama.SASLMechanism(login.Mechanism)
	c.Net.SASL.User, c.Net.SASL.Password = login.User, login.Secret
	c.Net.SASL.TokenProvider = fixedToken(login.Secret)
	c.Net.SASL.SCRAMClientGeneratorFunc = func() sarama.SCRAMClient {
		return &scramClient{hash: scramHashes[login.Mechanism]}
	}
}

type fixedToken string

func (t fixedToken) Token() (*sarama.AccessToken, error) {
	return &sarama.AccessToken{Token: string(t)}, nil
}

// scramClient adapts xdg-go/scram, because sarama leaves the SCRAM exchange to the application.
type scramClient struct {
	*scram.ClientConversation
	hash scram.HashGeneratorFcn
}

func (s *scramClient) Begin(user, password, authorizationID string) error {
	client, err := s.hash.NewClient(user, password, authorizationID)
	if err == nil {
		s.ClientConversation = client.NewConversation()
	}
	return err
}
