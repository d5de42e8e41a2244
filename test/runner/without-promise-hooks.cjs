/**
 * Node loads this into every thread of a batch. A Temporal worker's thread takes a stack trace for each promise of a workflow,
 * which costs a third of its time, and which only the Temporal UI shows.
 */
if (!process.getBuiltinModule('node:worker_threads').isMainThread)
  process.getBuiltinModule('node:v8').promiseHooks.createHook = () => () => {};
