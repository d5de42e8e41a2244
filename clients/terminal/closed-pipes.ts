/**
 * Ends the command quietly when its output pipe closes (`| head`). A command that handles Ctrl-C receives SIGINT, so that
 * it detaches from its operation or cleans up what it has started.
 */
export function handleClosedPipes(): void {
  let isExiting = false;
  const exit = (): void => {
    if (isExiting) return;
    isExiting = true;
    if (process.listenerCount('SIGINT') === 0) process.exit();
    process.kill(process.pid, 'SIGINT');
  };
  process.stderr.on('error', exit);
  process.stdout.on('error', ({ code, message }: NodeJS.ErrnoException) => {
    if (code === 'EPIPE') return exit();
    process.exitCode = 1;
    process.stderr.write(`error: Cannot write the result: ${message}\n`);
  });
}
