# The storage port of h3 has a wrong MTU: heartbeats pass, data does not.
#
# Expected: h3 does not evict the replica of web on h1, so web can be restarted elsewhere. db loses only its replica on
# h3, and stays where it is.
name: The storage port of one host drops large frames
duration: 40s
cluster: { hosts: 3 }
vms:
  - { name: web, on: h3, storageHosts: [h3, h1, h2] }
  - { name: db, on: h2, storageHosts: [h2, h3, h1] }
steps:
  - { at: 2s, dropLargeFrames: h3, network: storage }
expect:
  - { at: 40s, vm: web, state: writing, on: [h1, h2] }
  - { at: 40s, vm: db, state: writing, on: [h2] }
  - { from: 0s, to: 40s, vm: db, never: paused }
