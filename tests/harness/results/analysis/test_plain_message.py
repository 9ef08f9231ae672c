"""How a violation's message is shown."""

from fencepost.harness.results.analysis.sentences import plain_message

OLD, NEW = "orders@69a482fb2a5d3d65", "orders@b13d55e97cac288d"


def test_ids_and_lists_of_names_are_left_out():
    assert plain_message(f"{OLD}-1 is held by ['m-1', 'm-2'], ISR [1, 2]") == "orders-1 is held by m-1, m-2, ISR [1, 2]"


def test_two_topics_of_one_name_keep_their_ids():
    assert plain_message(message := f"broker 1 serves {OLD}-0 as {NEW}-0") == message


def test_the_records_of_coordinators_are_put_into_words():
    assert plain_message("record =None was acknowledged") == "a record without key and value was acknowledged"
    assert plain_message("it lacks app-0=None at offset 3") == "it lacks the tombstone of app-0 at offset 3"
    assert plain_message("lacks billing/orders-0=8(m-1 g3 at 9) at offset 3") == (
        "lacks the commit of offset 8 of orders-0 by billing at offset 3"
    )
    assert plain_message("lacks billing#current#m-1=e8 after e7 STABLE [orders-1+payments-1] at offset 3") == (
        "lacks the assignment of m-1 of group billing in epoch 8 at offset 3"
    )
    assert plain_message("it has leader=None in its cache") == "it has leader=None in its cache"
