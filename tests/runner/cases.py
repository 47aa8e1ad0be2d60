"""Names the pytest items that run cases, and selects among them."""

import pytest


def each(cases, long=(), aliases=lambda name: ()):
    """Parametrizes a test with the argument `case`, from a dictionary of names and functions.

    The functions in `long` run only with --all, or when they are named.
    """
    parameters = [
        pytest.param(case, id=name, marks=pytest.mark.case(name, aliases=aliases(name), long=case in long))
        for name, case in cases.items()
    ]
    return pytest.mark.parametrize("case", parameters)


def each_function(suite, functions, long=()):
    """Parametrizes a test with cases named SUITE.FUNCTION. A pattern may omit the suite."""
    cases = {f"{suite}.{function.__name__}": function for function in functions}
    return each(cases, long, lambda name: [name.removeprefix(f"{suite}.")])


def name_of(item):
    mark = item.get_closest_marker("case")
    return mark.args[0] if mark else item.nodeid


def detail_of(item, key, default):
    mark = item.get_closest_marker("case")
    return mark.kwargs.get(key, default) if mark else default


def patterns(config):
    """Returns the case names on the command line of a `run` script."""
    return config.option.file_or_dir[1:] if config.option.by_name else []


def select(items, config):
    """A pattern is a case's name, its part before a dot, or an alias. Raises LookupError if one matches no case."""
    wanted = patterns(config)

    def included(item):
        return config.option.all or not detail_of(item, "long", False)

    def matches(item, pattern):
        named = pattern in (name_of(item), *detail_of(item, "aliases", ()))
        return named or (included(item) and name_of(item).startswith(f"{pattern}."))

    names = list(dict.fromkeys(map(name_of, items)))
    for pattern in wanted:
        if not any(matches(item, pattern) for item in items):
            choices = [name for name in names if name.partition(".")[0] == pattern.partition(".")[0]]
            choices = choices or (names if len(names) < 50 else sorted({name.partition(".")[0] for name in names}))
            raise LookupError(f"there is no case {pattern}. Choose from: {', '.join(choices)}")
    return [item for item in items if (any(matches(item, p) for p in wanted) if wanted else included(item))]
