"""The ACL, SASL and delegation token APIs of a broker without an authorizer, on a plaintext listener."""

from tests.e2e.compare import security_apis


def run(s):
    security_apis.acl_round_trip(s)
    security_apis.sasl_on_plaintext(s)
    security_apis.delegation_tokens(s, "plaintext", s.main)
