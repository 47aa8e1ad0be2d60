"""The variants of Pelton in a comparison: "baseline" is a second binary, and "unpaced" has pacing turned off."""

import argparse
import pathlib
import sys
from collections.abc import Sequence

from tests.support import brokers

UNPACED = {"pelton.disk.step.us": "-1"}


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--baseline", type=pathlib.Path, metavar="PATH", help="also measure this Pelton binary")
    for option, whose in (("--override", "Pelton"), ("--baseline-override", "the baseline")):
        text = f"a broker setting for {whose} alone; it can be repeated"
        parser.add_argument(option, action="append", default=[], type=_setting, metavar="KEY=VALUE", help=text)


def _setting(text: str) -> tuple[str, str]:
    key, equals, value = text.partition("=")
    if not equals:
        raise argparse.ArgumentTypeError(f"{text} is not KEY=VALUE")
    return key, value


def select_kinds(command: str, arguments: argparse.Namespace, defaults: Sequence[str]) -> None:
    """Completes `arguments.only`, or exits if the options contradict each other."""
    if arguments.publish and (arguments.override or arguments.baseline_override):
        sys.exit(f"{command}: --publish needs the brokers' default settings")
    if "baseline" in (arguments.only or ()) and not arguments.baseline:
        sys.exit(f"{command}: --only baseline needs --baseline PATH")
    arguments.only = [*(arguments.only or defaults), *(["baseline"] if arguments.baseline else [])]


def binary(arguments: argparse.Namespace, kind: str) -> pathlib.Path:
    return pathlib.Path(arguments.baseline.resolve() if kind == "baseline" else brokers.pelton_binary())


def overrides(arguments: argparse.Namespace, kind: str) -> dict[str, str]:
    if kind == "baseline":
        return dict(arguments.baseline_override)
    return dict(arguments.override) | (UNPACED if kind == "unpaced" else {})
