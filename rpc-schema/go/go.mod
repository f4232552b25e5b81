module ptwopdb/ptwop

go 1.23
