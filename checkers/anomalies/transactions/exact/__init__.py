"""Decides prefix consistency, snapshot isolation and serializability exactly.

Reads of registers do not show the order of writes, and reads of lists do not show that of the last appends. A history
satisfies such a level if the writes of each key have an order under which the transactions have no cycle. For registers
that question is NP-complete (Biswas and Enea, OOPSLA 2019).

If no anomaly counts, Fencepost searches these orders, as Cobra (Tan et al., OSDI 2020) and PolySI (Huang et al., VLDB
2023) do. It infers every order that the history forces, and tries the likely order for the rest. If that fails, it
needs the SAT solver of the extra `solver`. Without it, or after `--time-limit`, such a history is UNKNOWN. The search
is fastest if the database respects session order or real time, whatever level you name.

If no order exists, the verdict shows a set of transactions that cannot be ordered, and why. A set of up to 300 is
reduced until none can be left out. The anomaly is named after the weakest level that the set breaks. In `--json`, its
`data` has the inferred `write_orders`, and the `steps` of the cycle or, if the solver was needed, several `cases`.

`--option exact=no` gives Elle's weaker meaning of valid at every level: no anomaly was found. A note then says what
was not looked for.
"""

# `precedence` finds cycles, `pruning` infers orders, `choices` searches the rest, and `proof` and `explanation` say why
# no order exists.
