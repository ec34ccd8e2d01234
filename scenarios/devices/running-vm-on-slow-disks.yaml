# Slow disks and a busy record do not cost a VM its lease. All disks take 250 ms longer per operation. One VM's policy
# is changed repeatedly while other VMs on its host are powered off, and after each power-off the host reconfirms its
# locks.
#
# Expected: no VM is paused or restarted. A write in progress on the record of web-1 is no reason to doubt its lock.
name: A VM runs on while all disks are slow and its record is written all the time
duration: 60s
cluster: { hosts: 3 }
vms:
  - { name: web, count: 4, on: h1 }
  - { name: job, count: 6, on: h1 }
steps:
  - { at: 10s, slowDisk: h1, by: 250ms }
  - { at: 10s, slowDisk: h2, by: 250ms }
  - { at: 10s, slowDisk: h3, by: 250ms }
  - { at: 19s, setPolicy: web-1, policy: { failuresToTolerate: 1, stripes: 2 } }
  - { at: 20s, setPolicy: web-1, policy: { failuresToTolerate: 1, stripes: 1 } }
  - { at: 20s, powerOff: job-1 }
  - { at: 21s, setPolicy: web-1, policy: { failuresToTolerate: 1, stripes: 2 } }
  - { at: 21s, powerOff: job-2 }
  - { at: 22s, setPolicy: web-1, policy: { failuresToTolerate: 1, stripes: 1 } }
  - { at: 22s, powerOff: job-3 }
  - { at: 23s, setPolicy: web-1, policy: { failuresToTolerate: 1, stripes: 2 } }
  - { at: 23s, powerOff: job-4 }
  - { at: 24s, setPolicy: web-1, policy: { failuresToTolerate: 1, stripes: 1 } }
  - { at: 24s, powerOff: job-5 }
  - { at: 25s, setPolicy: web-1, policy: { failuresToTolerate: 1, stripes: 2 } }
  - { at: 25s, powerOff: job-6 }
  - { at: 26s, setPolicy: web-1, policy: { failuresToTolerate: 1, stripes: 1 } }
expect:
  - { from: 0s, to: 60s, vm: "web-*", never: paused }
  - { at: 60s, vm: "web-*", state: writing, on: [h1] }
  - { at: 60s, vm: "job-*", state: "off" }
  - { counter: restartAttempts, max: 0 }
