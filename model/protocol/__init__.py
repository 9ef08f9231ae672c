"""The messages that nodes exchange, with Kafka's names. A message must not be changed after it is sent.

In the docstring of a request, the number in parentheses is Kafka's API key, as in "Produce (0)".
"""
