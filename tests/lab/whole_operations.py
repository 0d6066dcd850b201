"""The rows of test_whole_commands.py for the commands that make no commit."""

from whole_lab import Row

ROWS = [
    Row("drain", "drain pi2", "drain pi9", lambda lab: lab.must("undrain pi2"),
        lambda lab: lab.pi2.member("pi2")["draining"], as_covey=False),
]

EXCLUDED = dict.fromkeys("""restart,one-off,data move,data restore,data new,data backup,data verify,\
data remove,data cancel,data switchover,data promote,db open,db import,db restore,db undo,db delete,\
cron run,vip move,sync,exec,suspend,resume,offsite backup,offsite repair,offsite forget,\
offsite recover,offsite restore,init,token create,token add,token revoke,join,node approve,\
node revoke,node replace,undrain,upgrade,software install,restore,ssh-key add,ssh-key remove,\
trust on,trust off,keys rotate,renew,k3s adopt,k3s hand-over,k3s remove""".split(","), "it has no row yet")
