"""The report: one self-contained HTML page that shows a run or a history.

`picture` turns a history into plain data (lanes, spans, operations, arrows). `page` embeds the data and the files of
`web` in one HTML file. `writing` stores that file beside the run.
"""
