"""Access to the hosts over SSH: the only place that uses Fabric. Implements :mod:`runbook.plan.transport`.

====================  ==============================================================================
``address``           a host's address and login settings in the plan, as plain data
``settings``          its settings in the SSH configuration: from ``ssh -G``, else from ``ssh_config``
``route``             the hops to a host, each with its settings and its ``known_hosts``
``transport_choice``  whether Fabric or the system's ``ssh`` logs in
``fabric_login``      one hop with Fabric: socket, host key, ``identities``
``ssh_master``        one hop with ``ssh``: ``ssh_command`` has its options, ``prompts`` its questions
``login_errors``      how a login fails; ``host_keys`` and ``ssh_errors`` explain it
``host_key_prompt``   the question about a host that known_hosts does not list
``this_machine``      the third transport, which needs no login
``sudo``              sudo's question for a password, which ``sudo_passwords`` answers
``stream_cipher``     encrypts the data if sudo records it; ``sudo_records`` knows the hosts that cannot
``connection``        one connection per host, kept open; a heartbeat monitors it behind a jump host
``channel``           the streams of one program, over Fabric or (``ssh_channel``) over ``ssh``
``session``           one exec: a script in, framed answers out (``framing``)
``remote_script``     the shell scripts: asking, running detached, settling, receiving a file
``remote_command``    one host's command from the connection to the result, reconnecting if needed
``upload``            uploads; ``ssh_upload`` sends large ones with the system's ``ssh``, and
                      ``upload_process`` is our own sender process for all other cases
``parallel``          all hosts in parallel
``traffic``           what the connections do at this moment, for progress displays
====================  ==============================================================================
"""
