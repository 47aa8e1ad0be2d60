"""Generates inputs for each Java syntax that Pelton parses.

Constructs that Pelton rejects on purpose are absent. docs/configuring.md lists them."""

import random
import unicodedata

BLANKS = ["", "", "", " ", "\t", "\x01", "\x0b", "\x1f", "\n", "\xa0"]
SIGNS = ["", "", "", "+", "-"]
DIGITS = [chr(code) for code in range(0x10000) if unicodedata.category(chr(code)) == "Nd"]
LIMITS = [str(2**bits + step) for bits in (15, 31, 63) for step in (-1, 0, 1)]
ATOMS = r"""a b B . \. \d \w \W \s \S \h \H \e \- \/ é \é \u00e9 \x41 \0101 \Qa.\E \p{Alpha} \P{Lower} \p{Punct} \p{Lu}
    \p{IsLatin} \pL (a|b) (?:ab) (?i:b) [^,] []a] [a-] [\w-] [\w-.] [a^] [a&b] [\s,] [^\S] [\p{Digit}a] [\Qa-c\E]
    [a-z&&[^b]] [a[0-9]] [^a[b]] [[a-c][x-z]] [\w&&\D] [^a-c&&b-d] [a-z&&[a-c]&&[^a]] [[^a]b] [a&&b] [[a]-c] [a-[c]]
    ] } ^a b$ b\Z \Aa""".split()  # noqa: SIM905


class Inputs:
    def __init__(self, seed):
        self.random = random.Random(seed)

    def one(self, *choices):
        """Joins one element of each list."""
        return "".join(self.random.choice(each) for each in choices)

    def some(self, tokens, most, least=0):
        return "".join(self.random.choices(tokens, k=self.random.randint(least, most)))

    def values(self):
        one, some = self.one, self.some
        for syntax in ("short", "int", "long"):
            yield syntax, one(BLANKS, SIGNS, [*LIMITS, some(DIGITS, 3), some("0019+-_.xL", 4)], BLANKS)
        exponents = ["", "", "e3", "E-400", "e+400", "p1", "P-2", "e"]
        yield "double", one(BLANKS, SIGNS, ["", "", "0x"], [some("0159..a", 4), "0.5"], exponents, [*"dF  ", ""])
        yield "double", one(SIGNS, ["NaN", "nan", "Infinity", "inf", "1,5", "1 d", "1dd", "4.9e-324"])
        yield "boolean", one(BLANKS, ["true", "FALSE", "tRue", "1", "yes", ""], BLANKS)
        yield "string", some([*BLANKS, "a", "\0", "\x7f"], 5)
        yield "list", some([*BLANKS, "a", "b", ",", ","], 7)
        yield "topic", "cleanup.policy", some(["compact", "delete", "Delete", ",", ",", " "], 4)
        yield "topic", "leader.replication.throttled.replicas", some(["0:1", "0:1", ",", ",", " ", "*", "+", "1"], 4)
        parts = [["", one(SIGNS, ["0", "1", "90", "007", "5000000000"], unit)] for unit in ("Dd", "Hh", "Mm")]
        seconds = ["", one(SIGNS, ["0", "12", ""], ["", ".", ".5", ",25", ".000000001"], "Ss")]
        yield "duration", one(SIGNS, "Pp", parts[0], ["T", "T", "t", ""], parts[1], parts[2], seconds)
        yield "duration", "P" + some("11TDHMSWY. ", 5)
        yield "uuid", some("AQgw09-_" * 9 + "+/", 23, 21) + one(["", "", "=", "=="])
        hosts = ["a", "a-b_c.d", "1.2.3.4", "[::1]", "::1", "[fe80::1%eth0]", "", "a b", "é", "a/b"]
        yield "address", one(["", "SASL_SSL://"], hosts, [":", ":", ""], ["9092", "007", "65536", "+1", "", "1/"])
        yield "provider", some(["${env:A}", "${env::A}", "${x:A}", "${A}", "${", "$", "}", ":", "a", "\\"], 5)

    def files(self):
        one, some = self.one, self.some
        yield "properties", some([*"abtné==:  \t\f\\\\\n\n\r#!", "\r\n", "\\\n", " \\u00e9", " \\ud83d\\ude00"], 14)
        yield "properties", "a=\\u" + some("0aFg", 5)
        separators, ends = ["=", " = ", ":", " ", "=\\\n  "], ["\n", "\r\n", "\r", "\n!c\n"]
        pairs = (("version", ["1", "01", "2"]), ("node.id", ["1", "+7", "x"]), ("cluster.id", ["a\\=", "\\u00e9"]))
        yield "meta", "".join(key + one(separators, values, ends) for key, values in pairs)
        gaps = [" ", " ", " ", "\n", " /* c */ ", "// c\n", "/ c\n", "/***/", "\t", "", " # c\n"]
        quoted = some([*"a é;=/'\\", "\\\\", '\\"', "\\n", "\\101", "\\400", "\\351", "\\u0041", "\n"], 4)
        values = [f'"{quoted}"', f'"{quoted}"', f"'{quoted}'", some("ab1.-_$*é@\xa0", 4)]
        options = [one(gaps, ["k", "user_a-1", '"a b"', "1k"], ["=", " = "], values) for _ in range(2)]
        entry = one(["a.B$c", '"a"'], gaps, ["required", "OPTIONAL"]) + some(options, 2) + one(gaps, [";", ";", ""])
        yield "jaas", some([entry], 2, 1)
        yield "jaas_file", one(gaps, ["S", '"S"'], gaps) + "{" + entry + one(gaps, ["};", "} ;\n", "};T{};", "}"])

    def rules(self):
        one, some = self.one, self.some
        pattern = some([f"(?:{one(ATOMS)})" + one(["", "*", "+", "?", "*?", "{2}"]), one(ATOMS)], 2, 1)
        replacement = some(["x", "$0", "$1", "$11", "$01", "${n}", "\\$", "\\\\", "\\n"], 3)
        yield "regex", f"(?<n>{pattern})", f"<{replacement}>", some("aabbcABx1.,-&^[] é\x0b\xa0", 10)
        patterns = ["^CN=(?<n>.*?),OU=(.*)$", r"CN=(?<n>\p{Alnum}+).*", "(?<n>.*)", r"(?<n>x)\/"]
        rule = f"RULE:{one(patterns)}/{replacement}{one(['', '$2', '$3', '$30'])}/"
        yield "ssl_rules", rule + one(["", "L", "U"], ["", " ", ",", " , DEFAULT", ",\nDEFAULT", "/"]), "CN=Ann,OU=b"
        edits = ["", "s/@.*//", f"s/(?<n>[a-z&&[^n]])/{replacement}/", "s/n/x/g", "s//-/g"]
        rule = one(["RULE:[1:", "RULE:[2:"], ["$1]", "$1@$0]", "x$0]"], ["", "(.*@R)", r"(\p{Alpha}+)"], edits)
        principal = one(["anN", "bob/h"], ["@R", "@S"])
        yield "kerberos_rules", rule + one(["", "/", "/L", "U", "x"], ["", ",DEFAULT"]), principal


def generate(seed, rounds):
    inputs = Inputs(seed)
    return sorted({case for _ in range(rounds) for case in (*inputs.values(), *inputs.files(), *inputs.rules())})
