#!/bin/sh
# After an installation or an upgrade. Running clusters restart with the new binary;
# their pods keep running.
set -e
if [ -d /run/systemd/system ]; then
	systemctl daemon-reload
	systemctl --no-block try-restart proa.service 'proa-????????.service'
fi
