# The network switch restarts. No host reaches any other, so all guests pause, and no lock can be taken over.
#
# Expected: the hosts that reconnect first do not take the locks of those that reconnect a moment later.
name: The switch restarts
seed: 2
duration: 60s
cluster: { hosts: 4, networks: shared }
vms: [{ name: v, count: 12, disks: [1MiB] }]
steps:
  - { at: 10s, partition: both, groups: [[h1], [h2], [h3], [h4]] }
  - { at: 30s, heal: all }
expect:
  - { from: 15s, to: 29s, vm: "v-*", never: running }
  - { at: 40s, vm: "v-*", state: writing }
  - { at: 40s, protected: "v-*" }
  - { counter: restartAttempts, max: 0 }
