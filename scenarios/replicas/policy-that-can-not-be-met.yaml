# An unmet policy does not block a repair. `web` should get one more replica, but all candidate hosts fill up first.
# Meanwhile h3 is lost permanently.
#
# Expected: h3's vote still goes to another host, so `web` survives the loss of h1 as well.
name: A policy that cannot be met does not keep back the repair of what is gone
duration: 120s
cluster: { hosts: 5, options: { repairDelay: 20s } }
vms:
  - { name: web, on: h1, disks: [4MiB], storageHosts: [h1, h2, h3] }
steps:
  - { at: 5s, setPolicy: web, policy: { failuresToTolerate: 2 } }
  - { at: 5s, fillDisk: h3 }
  - { at: 5s, fillDisk: h4 }
  - { at: 5s, fillDisk: h5 }
  - { at: 6s, crash: h3 }
  - { at: 60s, freeDisk: h4 }
  - { at: 60s, crash: h1 }
expect:
  - { at: 59s, vm: web, state: writing, on: [h1] }
  - { from: 0s, to: 60s, vm: web, never: paused }
  - { vm: web, restartedWithin: 8s }
  - { at: 110s, vm: web, state: writing }
