# A VM is removed while a host with one of its replicas is down, and a new VM gets the same name. The host returns with
# the old VM in its directory and on its disk.
#
# Expected: the host learns of the removal and deletes its components. The old VM is never started, and the new one
# runs.
name: A VM is removed and recreated while a host is down
duration: 60s
cluster: { hosts: 4 }
vms:
  - { name: web, on: h2, storageHosts: [h2, h3, h4] }
steps:
  - { at: 5s, crash: h3 }
  - { at: 10s, powerOff: web }
  - { at: 12s, removeVm: web }
  - { at: 13s, createVm: web }
  - { at: 20s, boot: h3 }
  - { at: 25s, createVm: web }
  - { at: 27s, powerOn: web }
expect:
  - { at: 18s, vm: web, state: off }
  - { at: 24s, vm: web, state: off }
  - { at: 40s, vm: web, state: writing }
  - { at: 40s, protected: web }
  - { counter: restartAttempts, max: 0 }
