# A user starts three VMs of one anti-affinity group at the same moment. No host lists any of them yet, and h2 is the
# busiest host.
#
# Expected: each host gets one of them, so the loss of h3 costs one restart.
name: Simultaneous starts of an anti-affinity group go to different hosts
duration: 16s
cluster: { hosts: 3 }
vms:
  - { name: web, count: 3, antiAffinity: web, powered: "off", storageHosts: [h1, h2, h3] }
  - { name: load, count: 3, on: h2 }
steps:
  - { at: 2s, powerOn: web-1, via: h1 }
  - { at: 2s, powerOn: web-2, via: h1 }
  - { at: 2s, powerOn: web-3, via: h1 }
  - { at: 8s, crash: h3 }
expect:
  - { at: 7s, vm: web-1, state: writing, on: [h1] }
  - { at: 7s, vm: web-2, state: writing, on: [h2] }
  - { at: 7s, vm: web-3, state: writing, on: [h3] }
  - { counter: restartAttempts, min: 1, max: 1 }
