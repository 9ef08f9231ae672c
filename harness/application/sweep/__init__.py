"""`exec --sweep`: fails each step of an application in each way, one run for each."""
