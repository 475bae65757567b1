"""Files of a unit `probe.service`, with what systemd starts for them.

`tests/cluster/real/units.py` asks a real systemd.
"""

from dataclasses import dataclass

from runbook.control_plane.supervisors.systemd.unit import UnitStart

UNIT = "/etc/systemd/system/probe.service"


@dataclass(frozen=True)
class Case:
    files: dict[str, str]
    arguments: list[str]
    variables: dict[str, str]

    @property
    def expected(self) -> tuple[list[str], dict[str, str]]:
        return ["--", *self.arguments], self.variables

    @staticmethod
    def of(start: UnitStart) -> tuple[list[str], dict[str, str]]:
        variables = {name: word.text for name, word in start.variables.items() if name.startswith("ETCD_")}
        return [word.text for word in start.arguments], variables


def service(arguments: str = "", *lines: str) -> str:
    return "\n".join(
        ["[Unit]", "Description=probe", "[Service]", *lines, f"ExecStart=/opt/probe/etcd -- {arguments}", ""]
    )


CASES = {
    "continued lines": Case(
        {UNIT: service("\\\n  --name=a \\\n# --data-dir=/old \\\n  --wal-dir= \\\n  --data-dir /new")},
        ["--name=a", "--wal-dir=", "--data-dir", "/new"],
        {},
    ),
    "quotes and escapes": Case(
        {UNIT: service(r"""--a="b c" 'd "e"' f\x41\sg "" --h=i;j 100%% %n %p""")},
        ["--a=b c", 'd "e"', "fA g", "", "--h=i;j", "100%", "probe.service", "probe"],
        {},
    ),
    "variables in the command": Case(
        {UNIT: service("$MORE ${MORE} x$MORE $$MORE $UNSET a${UNSET}b", """Environment="MORE=1 '2 3'" ETCD_NAME=%p""")},
        ["1", "2 3", "1 '2 3'", "x$MORE", "$MORE", "ab"],
        {"ETCD_NAME": "probe"},
    ),
    "a file overrides the unit": Case(
        {
            UNIT: service(
                "",
                "EnvironmentFile=/etc/probe.env",
                "EnvironmentFile=-/etc/probe.missing",
                "EnvironmentFile=/etc/probe.d/*.env",
                "Environment=ETCD_A=unit ETCD_B=unit ETCD_C=unit ETCD_D=unit",
                "UnsetEnvironment=ETCD_D",
            ),
            "/etc/probe.env": "ETCD_A=first\nETCD_B=first\n",
            "/etc/probe.d/1.env": "ETCD_B=second",
        },
        [],
        {"ETCD_A": "first", "ETCD_B": "second", "ETCD_C": "unit"},
    ),
    "drop-ins reset lists": Case(
        {
            UNIT: service("--old", "Environment=ETCD_A=old", "EnvironmentFile=/etc/probe.env"),
            f"{UNIT}.d/1.conf": "[Service]\nEnvironment=\nEnvironmentFile=\nEnvironment=ETCD_B=1\n",
            f"{UNIT}.d/2.conf": "[Service]\nExecStart=\nExecStart=-/opt/probe/etcd -- --new\nEnvironment=ETCD_B=2\n",
            "/etc/probe.env": "ETCD_C=old\n",
        },
        ["--new"],
        {"ETCD_B": "2"},
    ),
    "no shell reads the file": Case(
        {
            UNIT: service("", "EnvironmentFile=/etc/probe.env"),
            "/etc/probe.env": "; ETCD_A=1\nexport ETCD_B=1\n ETCD_C = two words # no comment  \r\n"
            'ETCD_D="a \\"b\\" \\c" \'d\'e\n'
            'ETCD_E=$HOME"x"\nETCD_F=one,\\\ntwo\nETCD_G\nETCD_H=\n',
        },
        [],
        {
            "ETCD_C": "two words # no comment",
            "ETCD_D": 'a "b" \\cde',
            "ETCD_E": '$HOME"x"',
            "ETCD_F": "one,two",
            "ETCD_H": "",
        },
    ),
}
