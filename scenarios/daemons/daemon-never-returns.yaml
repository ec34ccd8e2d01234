# The grace is 10 s. The daemon of h1 is killed, and nothing restarts it.
#
# Expected: the VM restarts elsewhere when the lease and the grace have passed.
name: A daemon never returns
duration: 20s
cluster: { hosts: 3, keepers: on, guest: process }
vms:
  - { name: web, on: h1 }
steps:
  - { at: 1s, grace: 10s }
  - { at: 3s, stopDaemon: h1 }
expect:
  - { at: 16s, vm: web, state: waiting, for: lock }
  - { at: 17500ms, vm: web, state: running, on: [h2, h3] }
