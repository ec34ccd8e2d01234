# Restart order and placement rules. h1, the master, dies with all VMs, so its successor must learn the rules from one
# metadata read.
#
# Expected:
# - `app` starts after `db` has sent a heartbeat.
# - The two `web` VMs start after `app` and on different hosts, although one host has the data of both.
# - `lab` prefers h4.
# - `tied` may run only on h1 and h2, and h2 has no capacity for it.
# - `free` does not wait for its dependencies: one is powered off and the other is not protected.
name: VMs that start after others, apart from others, and where they belong
duration: 90s
cluster:
  hosts:
    - { name: h1, memory: 16384MiB }
    - { name: h2, memory: 4096MiB }
    - { name: h3, memory: 8192MiB }
    - { name: h4, memory: 8192MiB }
vms:
  - { name: db, on: h1, storageHosts: [h1, h3, h2], readyWhen: heartbeat, priority: lowest }
  - { name: app, on: h1, storageHosts: [h1, h3, h2], after: [db], priority: highest }
  - { name: web, count: 2, on: h1, storageHosts: [h1, h3, h2], after: [app], antiAffinity: web }
  - { name: lab, on: h1, storageHosts: [h1, h3, h2], affinity: { hosts: [h4] } }
  - {
      name: tied,
      on: h1,
      memory: 5120MiB,
      storageHosts: [h1, h3, h2],
      affinity: { hosts: [h1, h2], required: true },
    }
  - { name: "off", on: h3, storageHosts: [h1, h3, h2] }
  - { name: plain, on: h1, storageHosts: [h1, h3, h2], protected: false }
  - { name: free, on: h1, storageHosts: [h1, h3, h2], after: ["off", plain] }
steps:
  - { at: 5s, powerOff: "off" }
  - { at: 10s, crash: h1 }
  - { at: 50s, boot: h1 }
expect:
  - { at: 40s, vm: db, state: writing, on: [h2, h3, h4] }
  - { at: 40s, vm: app, state: writing, on: [h2, h3, h4] }
  - { at: 40s, vm: "web-*", state: writing, on: [h2, h3, h4] }
  - { at: 40s, vm: lab, state: writing, on: [h4] }
  - { at: 40s, vm: tied, state: waiting, for: capacity }
  - { at: 40s, vm: free, state: writing, on: [h2, h3, h4] }
  - { at: 80s, vm: tied, state: writing, on: [h1] }
  - { vm: db, restartedWithin: 8s }
  - { vm: app, restartedWithin: 10s }
  - { vm: "web-*", restartedWithin: 10s }
  - { vm: free, restartedWithin: 8s }
  - { counter: restartAttemptsFailed, max: 0 }
