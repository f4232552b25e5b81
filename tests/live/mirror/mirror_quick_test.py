"""One short walk through a mirror in a real browser. The suite `live mirror` covers the details.

Run it when you change `rpc-schema/typescript`.
"""

import unittest

import mirror_test


class Quick(mirror_test.Case):
    def test_it_follows_the_channel_and_sends_offline_writes_after_a_reload(self):
        self.open()
        self.do("await m.loaded()")
        self.call("kv.put", key="notice", value="hello")
        self.shows({"notice": "hello"})

        self.a.down = True
        self.do("await m.put(p + 'post', 'offline')")
        self.open()
        self.shows({"notice": "hello", "post": "offline"})
        self.assertEqual(self.stored(), {"notice": "hello"})

        self.come_back()
        post = self.call("kv.get", key=self.do("return p + 'post'"))
        self.assertEqual(post["value"], "offline")
        self.assertEqual(post["writer"], self.do("return me.did"))


if __name__ == "__main__":
    unittest.main()
