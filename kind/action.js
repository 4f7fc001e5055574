// Only JavaScript actions have a post step. This file is both steps, and runs the scripts that do the work.
const { spawnSync } = require('node:child_process');
const { appendFileSync } = require('node:fs');

const env = { ...process.env, AS_KIND: 'true', ACTION_REF: process.env.GITHUB_ACTION_REF, INPUT_BASE_URL: process.env['INPUT_BASE-URL'] };
const [script, ...args] = env.STATE_started ? ['action-kind.sh', 'cleanup'] : ['action.sh'];
appendFileSync(env.GITHUB_STATE, 'started=true\n');
process.exitCode = spawnSync(`${__dirname}/../packaging/${script}`, args, { env, stdio: 'inherit' }).status ?? 1;
