# Frozen OSDs hold up a start on h2 until h2 is cut off from the other hosts. Its guest opens the image, but h2 cannot
# enter that client in the VM's record, so nobody could fence it. Then h2 freezes, and wakes up after the VM was started
# elsewhere. Its guest writes nothing, because its processors were never started.
name: A guest whose Ceph client is not recorded never runs
duration: 18s
cluster: { hosts: 3, backend: ceph }
vms:
  - { name: web, on: h2, protected: false, affinity: { hosts: [h2] } }
steps:
  - { at: 0.5s, powerOff: web }
  - { at: 3s, freezeOsd: [0, 1, 2] }
  - { at: 3s, powerOn: web, via: h2 }
  - { at: 3.2s, isolate: h2, network: both }
  - { at: 3.2s, thawOsd: [0, 1, 2] }
  - { at: 4.2s, freezeHost: h2, for: 11s }
  - { at: 11s, powerOn: web, via: h1 }
expect:
  - { at: 18s, vm: web, state: writing, on: [h1, h3] }
