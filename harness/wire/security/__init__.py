"""The code that handles passwords and keys: TLS, SASL and tokens.

None of it reaches the inputs of a run, so none of it is stored.
- `tls`: the run's certificate authority, and the encryption of one connection.
- `mechanisms`: the server's side of PLAIN and SCRAM.
- `tokens`: the run's OAuth tokens, and the server's side of OAUTHBEARER.
- `vault`: checks each login, and puts its outcome in its place before the bytes are recorded.
"""
