"""The checkers of Kafka and ZooKeeper, in one package for each subject.

`docs/reference/rules.md` is written from their docstrings. A package's first paragraph introduces its section, and the
others follow its rules. In a module, a paragraph that begins with `*Rule.*` or `*Rule*, *Other.*` goes beside these
rules, with the list after it if it ends in a colon. An item `- Rule: ...` is an example.
"""
