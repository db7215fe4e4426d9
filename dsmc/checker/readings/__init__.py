"""Decides the stricter readings of the properties that hold.

Many definitions are lenient on purpose. `atomicity(k)` holds if one shard commits and another never
decides, because no two decisions differ. So the guarantee brings along a further property, its *reading*
`no_blocking`. Likewise, `quiescent` judges only the runs that come to rest, and its reading is that no
other run is stuck.

`frontend/readings.py` lists the readings of a spec, `decide` gives each a result, and `rows` puts those that
do not hold among the results of a report.
"""
