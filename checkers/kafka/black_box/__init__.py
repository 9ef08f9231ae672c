"""Real clusters.

A real cluster is checked by what its clients and brokers report, with the rules marked *real* and these.

A record is lost if the final read goes past its offset or shows a later record. The verdict is UNKNOWN if that read
ends before the record (a new leader's high watermark may lag) or begins after it (retention may have removed it). It is
also UNKNOWN if the log has gaps or foreign records, or a needed request is always denied. A service counts as failed
only if requests kept failing for the whole recovery period. A topic that the workload deletes is checked with what was
read before.
"""
