"""Keeps large installations out of the quick test run.

The code that provides such a program calls needs(). No case has to declare what it uses, and the quick run has the same
cases whether or not the machine happens to have the program.
"""

enabled = False  # The option --quick sets it.


class LeftOut(BaseException):
    """Ends a case without a result. It is no Exception, so that a case cannot take it for an expected failure."""


def needs(what):
    if enabled:
        raise LeftOut(what)
