// An answer file to fill in. It is printed rather than shipped, so that each copy has a join code of its own.

export const answerTemplate = (code: string): string => `\
# An answer file for the Holdfast installer. Keep it secret. Check it with \`holdfast installer check FILE\`.
cluster:
  name: holdfast
  firstHost: h1
  code: ${code}

sshKeys:
  # - ssh-ed25519 AAAA... you@example.com
# Give root a password too. The console takes no SSH key, and you need it to repair a host that has lost its network.
# rootPasswordHash: '' # from \`openssl passwd -6\`
# encryptionPassphrase: '' # a long one, which you also keep outside the cluster

gateway: 192.0.2.1
dns: [192.0.2.1]
# timeServers: [ntp1.example.com]
# Several ports of a host become an active-backup bond. If the switch has them in a port channel, use LACP:
# bond: {mode: 802.3ad}

# The named drives are erased. Name each by its serial number, or by its WWN if the volumes of a RAID controller share one.
# \`holdfast installer hardware\` lists these, and the MAC addresses of a machine.
hosts:
${[1, 2, 3]
  .map(
    (number) => `\
  - name: h${number}
    drives: [SERIAL-${number}]
    ports: [52:54:00:00:00:0${number}]
    address: 192.0.2.1${number}/24
`,
  )
  .join('')}`;
