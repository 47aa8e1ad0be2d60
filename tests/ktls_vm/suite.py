"""Gives the guest cases to pytest."""

import pytest

from tests.ktls_vm.cases import bench, plain, power, tls
from tests.ktls_vm.machine import Machine
from tests.runner import cases
from tests.support import brokers

_CASES, _LONG = {}, []
for _file, _module in {"plain": plain, "tls": tls, "power": power, "bench": bench}.items():
    _long = getattr(_module, "LONG_CASES", ())
    _CASES |= {f"{_file}.{function.__name__}": function for function in (*_module.CASES, *_long)}
    _LONG += _long


@pytest.fixture(scope="session")
def machine(pytestconfig, lane_dir):
    assert brokers.pelton_binary().exists(), f"{brokers.pelton_binary()} does not exist: build it, or set PELTON_BIN"
    option = pytestconfig.option
    machine = Machine(lane_dir, option.rounds if option.rounds is not None else 10 if option.all else 2, option.all)
    yield machine
    machine.power_off()


@cases.each(_CASES, long=_LONG)
def test_case(case, machine):
    try:
        case(machine)
    except BaseException:
        print(machine.log_tail())
        machine.power_off()
        raise
    finally:
        print(*machine.take_notes(), sep="\n")
