"""Records and compares the delegation tokens of a StoredState, through a ScramListener."""

import base64

from tests.compatibility.stored_state import expect_success
from tests.e2e.case import expect_equal
from tests.support import sasl
from tests.support.connection import Connection

# This user requests all tokens, and may therefore describe them.
REQUESTER = "alice"


def create(listener, state, owner):
    renewers = [{"PrincipalType": "User", "PrincipalName": name} for name in (REQUESTER, "renewer")]
    request = {"OwnerPrincipalType": "User", "OwnerPrincipalName": owner, "Renewers": renewers, "MaxLifetimeMs": -1}
    response = _call(listener, state, "CreateDelegationToken", 3, request)
    token = {"PrincipalName": owner, "TokenRequesterPrincipalName": REQUESTER, "Renewers": renewers}
    token |= {name: response[f"{name}Ms"] for name in ("IssueTimestamp", "ExpiryTimestamp", "MaxTimestamp")}
    state.tokens[response["TokenId"]] = token | {"Hmac": response["Hmac"].hex()}


def renew(listener, state, token_id, period_ms):
    token = state.tokens[token_id]
    request = {"Hmac": bytes.fromhex(token["Hmac"]), "RenewPeriodMs": period_ms}
    token["ExpiryTimestamp"] = _call(listener, state, "RenewDelegationToken", 2, request)["ExpiryTimestampMs"]


def revoke(listener, state, token_id):
    request = {"Hmac": bytes.fromhex(state.tokens.pop(token_id)["Hmac"]), "ExpiryTimePeriodMs": -1}
    _call(listener, state, "ExpireDelegationToken", 2, request)


def compare(listener, state):
    """The broker lists exactly the tokens of the state, and accepts a login with each."""
    if not state.tokens:  # Directories without tokens are opened without a secret key.
        return
    rows = _call(listener, state, "DescribeDelegationToken", 3, {"Owners": None})["Tokens"]
    served = {row["TokenId"]: row | {"Hmac": row["Hmac"].hex()} for row in rows}
    expect_equal(set(served), set(state.tokens), "delegation tokens")
    for token_id, token in state.tokens.items():
        expect_equal({name: served[token_id][name] for name in token}, token, f"token {token_id}")
        password = base64.b64encode(bytes.fromhex(token["Hmac"])).decode()
        for mechanism in sasl.SCRAM_TYPES:
            with Connection(listener.port) as connection:
                sasl.login(connection, mechanism, token_id, password, extensions={"tokenauth": "true"})


def _call(listener, state, api, version, request):
    user = next(user for user in state.users if user["name"] == REQUESTER)
    with Connection(listener.port) as connection:
        sasl.login(connection, user["mechanism"], user["name"], user["password"])
        return expect_success(connection.call(api, version, request), api)
