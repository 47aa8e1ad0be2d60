"""The options of the guest suite."""


def pytest_addoption(parser):
    parser.addoption("--rounds", type=int)
