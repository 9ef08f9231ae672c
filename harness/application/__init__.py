"""Tests a user's own application against a simulated cluster that speaks Kafka's wire protocol.

`deployment` says what is asked. `running` performs it with a `cluster` and the application's `processes`.
`results` gives the verdict, and `shrinking` makes a failure smaller.
"""
