"""The formats of isolation checkers: sessions of transactions on registers, without times.

These formats hold sessions of transactions on registers. Check them with `--model rw-register` and a level. The tools
that write them include session order in every level, so their "snapshot isolation" is:

    fencepost check history.txt --model rw-register --level strong-session-snapshot-isolation

They have no times. With several sessions, a level that needs real-time order gives `unknown` instead of `valid`.
`fencepost convert` writes the transactions one after another, each line with `real-time` false. Fencepost respects that
field; Elle does not, so do not let it check such a level.

A read of 0 is a read of the initial state, unless a transaction writes 0 to that key or you give `--initial`. Messages
use the transaction numbers of a `plume` file. In the other formats, transactions count from 0 in file order.
"""
