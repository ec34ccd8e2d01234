// A client for `node -e`, which keeps one TCP connection to the built-in guest at the address in its argument.

/** Sends an endless HTTP header, and prints the guest's answer once SIGUSR2 has ended it. It fails if the connection
 * breaks. */
export const slowRequest = `
  const socket = require('net').connect(80, process.argv[1], () => {
    const timer = setInterval(() => socket.write('x'), 100);
    process.on('SIGUSR2', () => (clearInterval(timer), socket.write('\\n\\n')));
    socket.on('end', () => clearInterval(timer)).pipe(process.stdout);
    console.log('connected');
  });`;
