# The storage link of h1 is down for 5 s of every 8 s. Each pause is too short for the master to act on.
#
# Expected: h1 is quarantined after the third outage, and its VM is restarted on a healthy host.
name: The storage link of one host flaps
duration: 45s
cluster: { hosts: 3 }
vms:
  - { name: web, on: h1, storageHosts: [h1, h2, h3] }
steps:
  - { at: 2s, isolate: h1, network: storage }
  - { at: 7s, heal: all }
  - { at: 10s, isolate: h1, network: storage }
  - { at: 15s, heal: all }
  - { at: 18s, isolate: h1, network: storage }
  - { at: 23s, heal: all }
  - { at: 26s, isolate: h1, network: storage }
  - { at: 31s, heal: all }
  - { at: 34s, isolate: h1, network: storage }
  - { at: 39s, heal: all }
expect:
  - { at: 22s, vm: web, state: paused, on: [h1] }
  - { at: 33s, vm: web, state: writing, on: [h2, h3] }
  - { at: 45s, vm: web, state: writing, on: [h2, h3] }
  - { counter: pauses, max: 4 }
